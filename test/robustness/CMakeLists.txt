add_executable(store_storm_writer store_storm_writer.cc)
target_link_libraries(store_storm_writer PRIVATE trireme_store)
trireme_test(store_storm_test SOURCES store_storm_test.cc DEPS trireme_store LABELS robustness)
if(TARGET store_storm_test)
  add_dependencies(store_storm_test store_storm_writer)
  target_compile_definitions(store_storm_test PRIVATE TRIREME_STORM_WRITER="$<TARGET_FILE:store_storm_writer>")
endif()
add_subdirectory(cluster_storm)

# Its bounds of memory hold for the release build.
if(CMAKE_CXX_FLAGS MATCHES "-O2")
  add_test(NAME robustness.misbehaving_client COMMAND "${CMAKE_SOURCE_DIR}/test/scripts/with_cluster.py"
    --trireme $<TARGET_FILE:trireme> "${CMAKE_CURRENT_SOURCE_DIR}/misbehaving_client.py")
  set_tests_properties(robustness.misbehaving_client PROPERTIES TIMEOUT 300 LABELS robustness)
endif()

add_test(NAME robustness.node_soak COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/node_soak.py"
  --trireme $<TARGET_FILE:trireme> --images "${CMAKE_SOURCE_DIR}/build/images" --pods 20 --no-kills)
set_tests_properties(robustness.node_soak PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300 LABELS robustness)
