trireme_module(linux ALONE DEPS trireme_base)
if(TARGET linux_test)
  target_link_libraries(linux_test PRIVATE trireme_test_support)
endif()
