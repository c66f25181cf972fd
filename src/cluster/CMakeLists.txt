trireme_module(cluster DEPS trireme_config trireme_components trireme_client trireme_api trireme_net trireme_linux trireme_controllers)
if(TARGET cluster_test)
  target_link_libraries(cluster_test PRIVATE trireme_test_support)
endif()
