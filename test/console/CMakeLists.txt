# The tests are in console/test, beside the packages that they import. The browser runs outside the node's machine,
# because Chromium drops its connections whenever a pod's network interface appears.
find_program(NODE_PROGRAM node)
if(NODE_PROGRAM)
  add_test(NAME console.browser
    COMMAND "${CMAKE_SOURCE_DIR}/test/scripts/with_nodes.py" --trireme $<TARGET_FILE:trireme> --nodes 1
            --images "${CMAKE_SOURCE_DIR}/build/images" "${NODE_PROGRAM}" "${CMAKE_SOURCE_DIR}/console/test/browser.test.mjs")
  set_tests_properties(console.browser PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 900 COST 60 PROCESSORS 3 LABELS console)
endif()
trireme_scale_time_limits()
