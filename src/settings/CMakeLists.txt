trireme_module(settings SMALL DEPS trireme_simulator trireme_controlplane trireme_node)
if(TARGET settings_test)
  target_link_libraries(settings_test PRIVATE trireme_test_support)
endif()
