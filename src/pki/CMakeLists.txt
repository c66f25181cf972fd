trireme_module(pki SMALL DEPS trireme_config trireme_process trireme_client trireme_api trireme_net trireme_linux)
if(TARGET pki_test)
  target_link_libraries(pki_test PRIVATE trireme_test_support)
endif()
