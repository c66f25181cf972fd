function(add_ingress_model name label rounds timeout)
  add_test(NAME robustness.${name} COMMAND "${CMAKE_SOURCE_DIR}/test/scripts/with_cluster.py" --trireme $<TARGET_FILE:trireme>
    --isolated --needs=/usr/sbin/nginx "${CMAKE_CURRENT_SOURCE_DIR}/ingress_model.py" --rounds ${rounds})
  set_tests_properties(robustness.${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT ${timeout} COST 20 LABELS ${label})
endfunction()
add_ingress_model(ingress_model robustness 1 300)
add_ingress_model(ingress_model_long long-storms 20 1800)
trireme_scale_time_limits()
