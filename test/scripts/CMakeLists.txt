# Each .test file is one test with a cluster of its own: under api/ a control plane, under node/ a node with real containers,
# under nodes/ several nodes, under clusters/ a host for `trireme cluster`.
# Nodes run on machines made of namespaces, so any of these tests can run beside any other.
# ctest starts the tests of the highest COST first.
function(add_script_test folder program cost)
  file(GLOB scripts CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.test")
  foreach(script ${scripts})
    get_filename_component(name "${script}" NAME_WE)
    add_test(NAME scripts.${folder}.${name}
      COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${program}" --trireme $<TARGET_FILE:trireme> ${ARGN}
              "${CMAKE_CURRENT_SOURCE_DIR}/run_script.py" "${script}")
    set_tests_properties(scripts.${folder}.${name} PROPERTIES
      SKIP_RETURN_CODE 77 TIMEOUT 600 COST ${cost} LABELS "scripts;${folder}")
  endforeach()
endfunction()

add_script_test(api with_cluster.py 15)
add_script_test(node with_cluster.py 30 --node --isolated --images "${CMAKE_SOURCE_DIR}/build/images")
add_script_test(nodes with_nodes.py 40 --images "${CMAKE_SOURCE_DIR}/build/images")
add_script_test(clusters with_host.py 40 --images "${CMAKE_SOURCE_DIR}/build/images")
# These run once more with nodes that accept no connections.
foreach(name operator upgrade-command)
  add_test(NAME scripts.nodes.${name}-at-home
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/with_nodes.py" --trireme $<TARGET_FILE:trireme> --images "${CMAKE_SOURCE_DIR}/build/images"
            --networks=lan,home,home "${CMAKE_CURRENT_SOURCE_DIR}/run_script.py" "${CMAKE_CURRENT_SOURCE_DIR}/nodes/${name}.test")
  set_tests_properties(scripts.nodes.${name}-at-home PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 COST 40 LABELS "scripts;nodes")
endforeach()
# tools/build_older.sh builds the previous release for these.
function(add_older_test name program)
  add_test(NAME older.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${program}" --trireme $<TARGET_FILE:trireme> ${ARGN}
    "${CMAKE_CURRENT_SOURCE_DIR}/run_script.py" "${CMAKE_CURRENT_SOURCE_DIR}/older/${name}.test")
  set_tests_properties(older.${name} PROPERTIES
    SKIP_RETURN_CODE 77 TIMEOUT 1800 PROCESSORS 3 LABELS long-older ENVIRONMENT "OLDER=${CMAKE_SOURCE_DIR}/build/older/trireme")
endfunction()
add_older_test(store with_cluster.py)
foreach(name node policy server upgrade)
  add_older_test(${name} with_nodes.py --images "${CMAKE_SOURCE_DIR}/build/images")
endforeach()
# ./check runs a script for each main job.
foreach(name api.access api.backup api.configmap api.custom-resources api.kubecfg node.batch node.dns node.exec node.ingress node.redis
             node.restart node.rollout node.volumes nodes.guestbook nodes.policy-nodes nodes.why clusters.lifecycle)
  set_property(TEST scripts.${name} APPEND PROPERTY LABELS main)
endforeach()
# These need the least processor time for how long they take, so they run beside differential.cases.
foreach(name node.batch nodes.addresses nodes.cutoff nodes.dns nodes.eviction nodes.rotation nodes.silence nodes.silence-servers nodes.standby)
  set_tests_properties(scripts.${name} PROPERTIES COST 50)
endforeach()
# Their pods must get the processor time that they ask for.
set_tests_properties(scripts.node.policy scripts.node.top PROPERTIES RUN_SERIAL ON COST 500)
# They measure how long a stop takes.
set_tests_properties(scripts.api.stopping scripts.nodes.stopping PROPERTIES RUN_SERIAL ON COST 500)

add_test(NAME scripts.envtest COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/envtest.py" $<TARGET_FILE:trireme>)
set_tests_properties(scripts.envtest PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 120 LABELS "scripts;api")
add_test(NAME docs.configuration COMMAND "${CMAKE_SOURCE_DIR}/tools/configuration_page.py" $<TARGET_FILE:trireme> --check)
set_tests_properties(docs.configuration PROPERTIES TIMEOUT 30 LABELS "scripts;api")

add_test(NAME harness.verdicts COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/harness_test.py" $<TARGET_FILE:trireme>)
add_test(NAME harness.lint COMMAND "${CMAKE_SOURCE_DIR}/tools/lint_test.py")
add_test(NAME harness.libraries COMMAND "${CMAKE_SOURCE_DIR}/tools/libraries_test.py")
add_test(NAME harness.links COMMAND "${CMAKE_SOURCE_DIR}/tools/links_test.py")
add_test(NAME harness.affected COMMAND "${CMAKE_SOURCE_DIR}/tools/affected_test.py" "${CMAKE_BINARY_DIR}" WORKING_DIRECTORY "${CMAKE_SOURCE_DIR}")
add_test(NAME harness.gate COMMAND "${CMAKE_SOURCE_DIR}/tools/gate_test.py")
set_tests_properties(harness.affected harness.gate harness.verdicts harness.lint harness.libraries harness.links PROPERTIES TIMEOUT 300 COST 15 LABELS harness)
trireme_scale_time_limits()
