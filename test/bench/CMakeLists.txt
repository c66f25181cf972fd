# Each program stands in two files: NAME_bench.cc, and NAME_bench.cmake with the call
#   trireme_bench(NAME_bench DEPS trireme_... )
# They measure and print; `ninja bench` builds them all. They are not tests and not built by default.
add_custom_target(bench)
pkg_check_modules(BENCH_NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)

function(trireme_bench name)
  cmake_parse_arguments(ARG "" "" "DEPS" ${ARGN})
  add_executable(${name} EXCLUDE_FROM_ALL "${CMAKE_CURRENT_SOURCE_DIR}/${name}.cc")
  target_link_libraries(${name} PRIVATE ${ARG_DEPS})
  target_include_directories(${name} PRIVATE "${CMAKE_SOURCE_DIR}/test")
  add_dependencies(bench ${name})
endfunction()

file(GLOB benches CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_bench.cmake")
foreach(bench ${benches})
  include("${bench}")
endforeach()
