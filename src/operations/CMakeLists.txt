trireme_module(operations SMALL DEPS trireme_host trireme_recovery)
if(TARGET operations_test)
  target_link_libraries(operations_test PRIVATE trireme_test_support)
endif()
