# Included as "support/NAME.h". Unit tests under src/ link it by name:
# target_link_libraries(MODULE_test PRIVATE trireme_test_support).
add_library(trireme_test_support INTERFACE)
target_include_directories(trireme_test_support INTERFACE "${CMAKE_SOURCE_DIR}/test")
target_link_libraries(trireme_test_support INTERFACE trireme_base)

add_executable(kms_plugin kms_plugin.cc)
target_link_libraries(kms_plugin PRIVATE trireme_kms_proto)
target_compile_options(kms_plugin PRIVATE -O0)

# For ./check long delays. It is loaded into every program that a test starts, so it brings no other library along.
if(NOT TRIREME_SANITIZE)
  add_library(delays MODULE delays.cc)
  set_target_properties(delays PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")
  target_link_options(delays PRIVATE -static-libstdc++ -static-libgcc)
endif()
