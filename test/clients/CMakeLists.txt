# Each folder has a program with one client library, and clients.test says what each must do.
foreach(client go python fabric8 java rust)
  add_test(NAME clients.${client}
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" ${client} $<TARGET_FILE:trireme> "${CMAKE_SOURCE_DIR}/build")
  set_tests_properties(clients.${client} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 PROCESSORS 2 LABELS long-clients)
endforeach()
