trireme_module(config SMALL DEPS trireme_net trireme_api trireme_linux)
if(TARGET config_test)
  target_link_libraries(config_test PRIVATE trireme_test_support)
endif()
