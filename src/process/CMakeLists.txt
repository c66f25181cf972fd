trireme_module(process SMALL DEPS trireme_client trireme_api trireme_net trireme_linux)
if(TARGET process_test)
  target_link_libraries(process_test PRIVATE trireme_apiserver trireme_test_support)
endif()
