trireme_module(join SMALL DEPS trireme_config trireme_process trireme_client trireme_api trireme_net trireme_linux)
if(TARGET join_test)
  target_link_libraries(join_test PRIVATE trireme_test_support)
endif()
