# The same requests to upstream's control plane and to ours; skipped where upstream's programs cannot be had.
foreach(mode cases security expressions swapped kubelet handover kubeadm)
  add_test(NAME differential.${mode} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --trireme $<TARGET_FILE:trireme> ${mode})
  set_tests_properties(differential.${mode} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 COST 45 LABELS differential)
endforeach()
# A fixed number of requests from a fixed seed, so that every run sends the same. ./check long differential runs them.
function(add_generated_test mode situations)
  add_test(NAME differential.${mode} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --trireme $<TARGET_FILE:trireme>
    --seed 1 --situations ${situations} --seconds 800 ${mode})
  set_tests_properties(differential.${mode} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 PROCESSORS 3 LABELS long-differential)
endfunction()
add_generated_test(generate 5000)
add_generated_test(managers 400)
add_generated_test(sweep 3000)
# The committed API level is what upstream's server of that release serves.
add_test(NAME differential.level COMMAND "${CMAKE_SOURCE_DIR}/tools/follow_upstream.py")
set_tests_properties(differential.level PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 COST 20 LABELS differential)
# Two control planes and four kubectl at a time: beside other busy tests upstream's controllers fall behind. Two cores
# give six slots, so these three take turns, and scripts that mostly wait fill the rest.
set_tests_properties(differential.cases PROPERTIES PROCESSORS 4 COST 100)
set_tests_properties(differential.swapped differential.security PROPERTIES PROCESSORS 3 COST 90)
set_tests_properties(differential.kubelet PROPERTIES RESOURCE_LOCK node)
# The table of known differences excuses no invented fault; needs no servers.
add_test(NAME known_differences COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/known_test.py")
set_tests_properties(known_differences PROPERTIES SKIP_RETURN_CODE 77)
