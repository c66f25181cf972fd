# The generated types: tools/apigen reads level.tsv and structs.tsv, and writes structs and tables into the build folder.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
pkg_check_modules(RE2 REQUIRED IMPORTED_TARGET re2)
find_package(simdjson REQUIRED)
find_package(yaml-cpp REQUIRED)
find_package(date REQUIRED)

set(apigen "${CMAKE_SOURCE_DIR}/tools/apigen/apigen.py")
# The Go packages add descriptions and test fixtures. tools/build.sh fetches them where it can.
set(TRIREME_GO_SOURCES "" CACHE PATH "Root of Kubernetes' Go type packages; when empty, the fetched or installed ones")
set(go_sources "${TRIREME_GO_SOURCES}")
foreach(candidate "${CMAKE_SOURCE_DIR}/build/upstream/usr/share/gocode/src" "/usr/share/gocode/src")
  if(NOT go_sources AND EXISTS "${candidate}/k8s.io/api")
    set(go_sources "${candidate}")
  endif()
endforeach()

set(generated_dir "${CMAKE_BINARY_DIR}/gen/api/types")
execute_process(COMMAND "${Python3_EXECUTABLE}" "${apigen}" --list-outputs
                OUTPUT_VARIABLE generated OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND "${Python3_EXECUTABLE}" "${apigen}" --list-inputs ${go_sources}
                OUTPUT_VARIABLE generated_from OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" generated "${generated}")
string(REPLACE "\n" ";" generated_from "${generated_from}")
list(TRANSFORM generated PREPEND "${generated_dir}/")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/tools/apigen/packages.py")

add_custom_command(OUTPUT ${generated}
                   COMMAND "${Python3_EXECUTABLE}" "${apigen}" --out "${generated_dir}" ${go_sources}
                   DEPENDS ${generated_from}
                   COMMENT "Generating the API types" VERBATIM)
add_custom_target(trireme_api_generate DEPENDS ${generated})
add_dependencies(generated trireme_api_generate)

# What nearly every file includes, compiled once: a target of its own, since all modules from here on share it.
file(WRITE "${CMAKE_BINARY_DIR}/gen/common_headers.cc" "")
set(own_headers api/level.h api/names.h api/object.h api/selectors.h api/status_convert.h api/types/corev1.h api/value.h
                base/ip_address.h base/log.h base/metrics.h base/result.h base/task_pool.h base/text.h
                client/event_recorder.h client/informer_factory.h)
list(TRANSFORM own_headers REPLACE ".+" "$<BUILD_INTERFACE:\\0>")
function(add_common_headers target)
  add_library(${target} OBJECT "${CMAKE_BINARY_DIR}/gen/common_headers.cc")
  set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "${CMAKE_SOURCE_DIR}/tools/precompile.sh")
  add_dependencies(${target} trireme_api_generate)
  target_include_directories(${target} PRIVATE "${CMAKE_SOURCE_DIR}/src" "${CMAKE_BINARY_DIR}/gen")
  target_link_libraries(${target} PRIVATE fmt::fmt)
  target_precompile_headers(${target} PRIVATE
    <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <cstdint> <deque> <filesystem> <functional> <map>
    <memory> <mutex> <optional> <set> <span> <string> <string_view> <thread> <tuple> <unordered_map> <unordered_set>
    <utility> <variant> <vector> <fmt/format.h> ${own_headers})
endfunction()
add_common_headers(trireme_common_headers)
if(CMAKE_CXX_FLAGS MATCHES "-O2")
  # For the SMALL modules: GCC rejects a header that was compiled with another optimization level.
  add_common_headers(trireme_common_headers_small)
  target_compile_options(trireme_common_headers_small PRIVATE -Os)
endif()
if(TRIREME_TESTS)
  add_common_headers(trireme_test_headers)
  target_precompile_headers(trireme_test_headers PRIVATE <gmock/gmock.h>)
  target_link_libraries(trireme_test_headers PRIVATE GTest::gmock)
  trireme_test_options(trireme_test_headers)
endif()

if(TRIREME_LIGHT_OPTIMIZATION)  # Every request passes through these.
  set_source_files_properties(json_decode.cc json_encode.cc proto_codec.cc compact.cc PROPERTIES COMPILE_OPTIONS "-O2;-fthread-jumps")
endif()
trireme_module(api SOURCES ${generated} DEPS trireme_base PRIVATE_DEPS simdjson::simdjson yaml-cpp date::date-tz PkgConfig::RE2)
target_include_directories(trireme_api PUBLIC "${CMAKE_BINARY_DIR}/gen")
add_dependencies(trireme_api trireme_api_generate)
if(TRIREME_TESTS)
  add_test(NAME apigen COMMAND "${Python3_EXECUTABLE}" "${CMAKE_SOURCE_DIR}/tools/apigen/apigen_test.py")
  set_tests_properties(apigen PROPERTIES LABELS unit TIMEOUT 60 ENVIRONMENT "TRIREME_GO_SOURCES=${go_sources}")
  target_compile_definitions(api_test PRIVATE TRIREME_GO_SOURCES="${go_sources}")
endif()
