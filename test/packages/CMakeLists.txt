add_test(NAME packages.units COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/units_test.py" $<TARGET_FILE:trireme>)
set_tests_properties(packages.units PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 120 LABELS scripts)
add_test(NAME packages.used_host COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/used_host_test.py")
set_tests_properties(packages.used_host PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300 COST 15 LABELS harness)

# A Debian without compiler or checkout, in which the packages are installed, used, upgraded and removed. Making it the first
# time takes minutes, so ./check long packages runs this test.
add_test(NAME packages.install
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packages_test.py" --images "${CMAKE_SOURCE_DIR}/build/images")
set_tests_properties(packages.install PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 LABELS long-packages RESOURCE_LOCK node)

add_test(NAME packages.image COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/image_test.sh" $<TARGET_FILE:trireme> "${CMAKE_SOURCE_DIR}/build/images")
set_tests_properties(packages.image PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 3600 LABELS long-image RESOURCE_LOCK node)

function(add_installation name label timeout)
  add_test(NAME packages.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/installation_test.py" $<TARGET_FILE:trireme> ${ARGN})
  set_tests_properties(packages.${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT ${timeout} COST 40 LABELS ${label})
endfunction()
foreach(scenario whole-life difficult-host)
  add_installation(${scenario} robustness 900 ${scenario})
  add_installation(shipped.${scenario} long-packages 3600 ${scenario} --shipped)
endforeach()
add_installation(shipped.packaged long-packages 3600 packaged --shipped)
# They build into one folder.
set_tests_properties(packages.shipped.whole-life packages.shipped.difficult-host packages.shipped.packaged PROPERTIES RESOURCE_LOCK node)
