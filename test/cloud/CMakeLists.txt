# Outside judges of an elastic cluster; each is skipped where its programs cannot be had.
add_test(NAME cloud.unattended COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/unattended.py" $<TARGET_FILE:trireme>)
foreach(direction to-kubeadm from-kubeadm)
  add_test(NAME cloud.${direction} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/mixed.py" $<TARGET_FILE:trireme> ${direction})
endforeach()
foreach(script controllers churn)
  add_test(NAME cloud.${script} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" $<TARGET_FILE:trireme> "${CMAKE_BINARY_DIR}" ${script}.test)
endforeach()
set_tests_properties(cloud.unattended cloud.to-kubeadm cloud.from-kubeadm cloud.controllers cloud.churn PROPERTIES
  SKIP_RETURN_CODE 77 TIMEOUT 2400 PROCESSORS 3 LABELS long-cloud)
