trireme_module(host SMALL DEPS trireme_config trireme_linux)
if(TARGET host_test)
  target_link_libraries(host_test PRIVATE trireme_test_support)
endif()
