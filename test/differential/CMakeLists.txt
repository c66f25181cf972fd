# The same requests to upstream's control plane and to ours; skipped where upstream's programs cannot be had.
foreach(mode cases security expressions swapped kubelet handover kubeadm)
  add_test(NAME differential.${mode} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --trireme $<TARGET_FILE:trireme> ${mode})
  set_tests_properties(differential.${mode} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 LABELS differential)
endforeach()
# A fixed number of requests from a fixed seed, so that every run sends the same.
add_test(NAME differential.generate COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --trireme $<TARGET_FILE:trireme>
  --seed 1 --situations 5000 --seconds 800 generate)
set_tests_properties(differential.generate PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 LABELS differential)
add_test(NAME differential.managers COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --trireme $<TARGET_FILE:trireme>
  --seed 1 --situations 400 --seconds 800 managers)
set_tests_properties(differential.managers PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 LABELS differential)
# The committed API level is what upstream's server of that release serves.
add_test(NAME differential.level COMMAND "${CMAKE_SOURCE_DIR}/tools/follow_upstream.py")
set_tests_properties(differential.level PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 LABELS differential)
# Two control planes and four kubectl at a time: beside other busy tests upstream's controllers fall behind.
set_tests_properties(differential.cases PROPERTIES PROCESSORS 2)
set_tests_properties(differential.kubelet PROPERTIES RESOURCE_LOCK node)
