trireme_module(scheduler DEPS trireme_cel trireme_client trireme_net trireme_api trireme_base)
if(TARGET scheduler_test)
  # The suite runs on the real API server, in the test's own process.
  target_link_libraries(scheduler_test PRIVATE trireme_apiserver trireme_store trireme_test_support)
endif()
