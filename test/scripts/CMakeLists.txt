# Each .test file is one test: those under node/ run on real containers, one at a time; those under nodes/ on three nodes in
# namespaces, one at a time, but beside the former; those under api/ need only a control plane.
function(add_script_test folder program)
  cmake_parse_arguments(ARG "" "" "ARGUMENTS;PROPERTIES" ${ARGN})
  file(GLOB scripts CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.test")
  foreach(script ${scripts})
    get_filename_component(name "${script}" NAME_WE)
    add_test(NAME scripts.${folder}.${name}
      COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${program}" --trireme $<TARGET_FILE:trireme> ${ARG_ARGUMENTS}
              "${CMAKE_CURRENT_SOURCE_DIR}/run_script.py" "${script}")
    set_tests_properties(scripts.${folder}.${name} PROPERTIES
      SKIP_RETURN_CODE 77 TIMEOUT 300 LABELS "scripts;${folder}" ${ARG_PROPERTIES})
  endforeach()
endfunction()

add_script_test(api with_cluster.py)
add_script_test(node with_cluster.py ARGUMENTS --node --images "${CMAKE_SOURCE_DIR}/build/images" PROPERTIES RESOURCE_LOCK node)
add_script_test(nodes with_nodes.py ARGUMENTS --images "${CMAKE_SOURCE_DIR}/build/images" PROPERTIES RESOURCE_LOCK machines)
# These have a single node. They take turns with node/, whose queue is the shorter one.
foreach(name confinement eviction kubelet why)
  set_tests_properties(scripts.nodes.${name} PROPERTIES RESOURCE_LOCK node)
endforeach()

add_test(NAME scripts.envtest COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/envtest.py" $<TARGET_FILE:trireme>)
set_tests_properties(scripts.envtest PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 120 LABELS "scripts;api")
add_test(NAME docs.configuration COMMAND "${CMAKE_SOURCE_DIR}/tools/configuration_page.py" $<TARGET_FILE:trireme> --check)
set_tests_properties(docs.configuration PROPERTIES TIMEOUT 30 LABELS "scripts;api")
