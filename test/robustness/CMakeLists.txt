set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${CMAKE_CURRENT_SOURCE_DIR}/run_alone.cmake")

add_executable(store_storm_writer store_storm_writer.cc)
target_link_libraries(store_storm_writer PRIVATE trireme_store)
trireme_test(store_storm_test SOURCES store_storm_test.cc DEPS trireme_store LABELS robustness)
if(TARGET store_storm_test)
  add_dependencies(store_storm_test store_storm_writer)
  target_compile_definitions(store_storm_test PRIVATE TRIREME_STORM_WRITER="$<TARGET_FILE:store_storm_writer>")
  # ./check all runs this storm once. The long part runs it with ten seeds.
  add_test(NAME robustness.store_storms COMMAND store_storm_test --gtest_repeat=10)
  set_tests_properties(robustness.store_storms PROPERTIES TIMEOUT 1200 LABELS long-storms)
endif()
add_subdirectory(cluster_storm)
add_subdirectory(ingress_model)

# Its bounds of memory hold for the release build.
if(CMAKE_CXX_FLAGS MATCHES "-O2")
  add_test(NAME robustness.misbehaving_client COMMAND "${CMAKE_SOURCE_DIR}/test/scripts/with_cluster.py"
    --trireme $<TARGET_FILE:trireme> "${CMAKE_CURRENT_SOURCE_DIR}/misbehaving_client.py")
  set_tests_properties(robustness.misbehaving_client PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300 COST 20 PROCESSORS 2 LABELS robustness)
endif()

set(cluster "${CMAKE_SOURCE_DIR}/test/scripts/with_cluster.py" --trireme $<TARGET_FILE:trireme>)
add_test(NAME robustness.client_storm COMMAND ${cluster} "${CMAKE_CURRENT_SOURCE_DIR}/client_storm.py")
set_tests_properties(robustness.client_storm PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 COST 20 PROCESSORS 3 LABELS robustness
  ENVIRONMENT TRIREME_EVENT_LOOPS=8)

function(add_extreme_values name label timeout)
  add_test(NAME robustness.${name} COMMAND ${cluster} --node --isolated --images "${CMAKE_SOURCE_DIR}/build/images"
    --server-flag=--stop-pods=false --server-flag=--horizontal-pod-autoscaler-sync-period=1s
    "${CMAKE_CURRENT_SOURCE_DIR}/extreme_values/extreme_values.py" ${ARGN})
  set_tests_properties(robustness.${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT ${timeout} COST 40 PROCESSORS 2 LABELS ${label})
endfunction()
add_extreme_values(some_extreme_values robustness 600 --cases 40)
add_extreme_values(all_extreme_values long-asan 1800)

function(add_soak name label)
  add_test(NAME robustness.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/node_soak.py"
    --trireme $<TARGET_FILE:trireme> --images "${CMAKE_SOURCE_DIR}/build/images" ${ARGN})
  set_tests_properties(robustness.${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1200 COST 40 LABELS ${label})
endfunction()
add_soak(node_soak robustness --pods 20 --no-kills)
add_soak(node_soak_long long-soaks --pods 200 --no-kills)
add_soak(node_soak_with_kills long-soaks --pods 100)
add_test(NAME robustness.draining COMMAND "${CMAKE_SOURCE_DIR}/test/scripts/with_nodes.py" --trireme $<TARGET_FILE:trireme>
  --images "${CMAKE_SOURCE_DIR}/build/images" "${CMAKE_SOURCE_DIR}/test/scripts/run_script.py" "${CMAKE_CURRENT_SOURCE_DIR}/draining.test")
set_tests_properties(robustness.draining PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1500 RUN_SERIAL ON LABELS long-soaks)

foreach(scenario servers pods)
  add_test(NAME robustness.service_stops.${scenario} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/service_stops.py" $<TARGET_FILE:trireme> ${scenario})
  set_tests_properties(robustness.service_stops.${scenario} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 COST 40 LABELS robustness)
endforeach()

foreach(store embedded own-etcd external-etcd)
  add_test(NAME robustness.interrupted_commands.${store}
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/interrupted_commands.py" $<TARGET_FILE:trireme> ${store})
  set_tests_properties(robustness.interrupted_commands.${store} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 LABELS long-recovery)
endforeach()
foreach(version 3.4 3.5)
  add_test(NAME robustness.operator_storm.etcd-${version} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/operator_storm.py"
    --trireme $<TARGET_FILE:trireme> --images "${CMAKE_SOURCE_DIR}/build/images" --etcd ${version})
  set_tests_properties(robustness.operator_storm.etcd-${version} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 3600 LABELS long-operations)
endforeach()
function(add_disruption name)
  add_test(NAME robustness.disruption.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/disruption.py" --trireme $<TARGET_FILE:trireme> ${ARGN})
  set_tests_properties(robustness.disruption.${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 3600 PROCESSORS 3 LABELS long-disruption)
endfunction()
add_disruption(hardened --hardened)
add_disruption(systemd_containerd-2 --systemd --containerd-2)
add_disruption(shipped_programs --systemd --shipped move_to_etcd join_servers ship_programs restart_server restart_node restore)
add_disruption(hundred_restarts --restarts=50 restart_node restart_server)
set(from_older --systemd --older "${CMAKE_SOURCE_DIR}/build/older/trireme" move_to_etcd join_servers upgrade go_back upgrade)
add_disruption(older ${from_older})
add_disruption(older_busy --busy ${from_older})
set_tests_properties(robustness.disruption.older robustness.disruption.older_busy PROPERTIES LABELS long-older RUN_SERIAL ON)
add_test(NAME robustness.accepted_settings COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/accepted_settings.py" $<TARGET_FILE:trireme> 1000)
set_tests_properties(robustness.accepted_settings PROPERTIES TIMEOUT 3600 LABELS long-operations)
trireme_scale_time_limits()
