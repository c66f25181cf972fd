trireme_module(upgrade SMALL DEPS trireme_settings)
if(TARGET upgrade_test)
  target_link_libraries(upgrade_test PRIVATE trireme_test_support)
endif()
