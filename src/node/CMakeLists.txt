trireme_module(node DEPS trireme_pki trireme_process trireme_join trireme_kubelet trireme_proxy trireme_policy
                         trireme_overlay trireme_dns trireme_ingress)
if(TARGET node_test)
  target_link_libraries(node_test PRIVATE trireme_controlplane trireme_test_support)
endif()
