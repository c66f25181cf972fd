add_test(NAME robustness.history_check COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/history_check_test.py")
add_test(NAME robustness.identities COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/identities_test.py")
set_tests_properties(robustness.history_check robustness.identities PROPERTIES TIMEOUT 60 LABELS unit)

# Each machine fails once; cluster_storm.py --seconds 1200 is a thorough one.
add_test(NAME robustness.cluster_storm
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/cluster_storm.py" --trireme $<TARGET_FILE:trireme> --seconds 30)
set_tests_properties(robustness.cluster_storm PROPERTIES
  SKIP_RETURN_CODE 77 TIMEOUT 600 RUN_SERIAL ON LABELS long-storms)
