trireme_module(dialback SMALL DEPS trireme_client trireme_api trireme_net trireme_base)
if(TARGET dialback_test)
  target_link_libraries(dialback_test PRIVATE trireme_test_support)
endif()
