trireme_module(cluster SMALL DEPS trireme_settings)
if(TARGET cluster_test)
  target_link_libraries(cluster_test PRIVATE trireme_test_support)
endif()
