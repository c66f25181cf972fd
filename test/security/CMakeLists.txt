# access_table.py needs a machine of its own: test/scripts/nodes/access-table.test runs it.
# The bound of memory and the fortified C library are those of the release build.
if(CMAKE_CXX_FLAGS MATCHES "-O2")
  add_test(NAME security.hardened_program COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/hardened_program.sh" $<TARGET_FILE:trireme>)
  set_tests_properties(security.hardened_program PROPERTIES TIMEOUT 30 LABELS unit)
  add_test(NAME security.hostile_inputs COMMAND "${CMAKE_SOURCE_DIR}/test/scripts/with_cluster.py"
    --trireme $<TARGET_FILE:trireme> "${CMAKE_CURRENT_SOURCE_DIR}/hostile_inputs.py")
  set_tests_properties(security.hostile_inputs PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300 LABELS scripts)
endif()
add_test(NAME security.certificates COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/certificates.py" --trireme $<TARGET_FILE:trireme>)
set_tests_properties(security.certificates PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 LABELS scripts)
add_test(NAME differential.certificates COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/certificates.py" --upstream)
set_tests_properties(differential.certificates PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 LABELS differential)
trireme_scale_time_limits()
