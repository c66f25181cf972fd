# Compiler settings and the two functions every module uses.
#
#   trireme_module(NAME [SMALL | FAST] [APART regex] [TEST_TIMEOUT seconds] [DEPS lib...] [PRIVATE_DEPS lib...] [SOURCES extra...])
#     builds src/NAME/**/*.cc (tests aside) as the static library trireme_NAME,
#     and src/NAME/**/*_test.cc as the gtest program NAME_test; *_root_test.cc, which need root, as NAME_root_test.
#     With APART the files that match are one unit and the others another: for headers that exclude each other.
#     With SMALL a release build optimizes for size: for code that mostly waits, whose pages cost more than its cycles.
#     With FAST it always optimizes fully; see TRIREME_OPTIMIZE_ALL.
#   trireme_test(TARGET SOURCES file... [DEPS lib...] [LABELS label...])
#     a gtest program of its own, for the suites under test/.
#   trireme_embed(TARGET NAME FILE)
#     defines `std::string_view trireme::embedded::NAME()`, which returns the file's bytes.

option(TRIREME_TESTS "Build the tests" ON)
# Reading headers takes most of a compilation: files of a module are compiled several at a time, behind one precompiled
# header. Names that are private to a file must therefore differ within a folder. 1 compiles every file alone.
set(TRIREME_FILES_PER_UNIT 12 CACHE STRING "How many source files are compiled as one")
# Off, modules that are neither SMALL nor FAST are optimized lightly. docs/performance.md compares the two programs.
option(TRIREME_OPTIMIZE_ALL "Optimize every module fully, as for a published release" OFF)
set(TRIREME_SANITIZE "" CACHE STRING "Sanitizers to build with: address,undefined or thread")

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # There are none, and the scan preprocesses every file once more.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# For libraries and programs alike, because they share a precompiled header.
add_compile_options(-fPIC -pthread)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/lib")

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM)
  # base_dir makes the results shareable between build folders of one checkout.
  set(CMAKE_CXX_COMPILER_LAUNCHER
      "${CMAKE_COMMAND};-E;env;CCACHE_BASEDIR=${CMAKE_SOURCE_DIR};CCACHE_NOHASHDIR=1;CCACHE_SLOPPINESS=pch_defines,time_macros;CCACHE_PCH_EXTSUM=1;${CCACHE_PROGRAM}")
endif()
find_program(MOLD_PROGRAM mold)
if(MOLD_PROGRAM AND NOT CMAKE_CROSSCOMPILING)  # A cross compiler does not find it.
  add_link_options(-fuse-ld=mold)
endif()
# The kernel maps nearly all of a running program's file, so unused code costs resident memory.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(LINKER:--gc-sections)
# The program is the same in whichever folder it is built.
add_compile_options("-ffile-prefix-map=${CMAKE_SOURCE_DIR}=.")
# By this hash a control plane notices an upgrade (src/linux/build_id.h).
add_link_options(LINKER:--build-id)

# The program runs as root and parses requests from any client. docs/performance.md says what the hardening costs.
add_compile_options(-fstack-protector-strong -fstack-clash-protection -D_GLIBCXX_ASSERTIONS)
if(CMAKE_CXX_FLAGS MATCHES "-O2")  # The C library fortifies optimized code only.
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
endif()
add_link_options(LINKER:-z,relro LINKER:-z,now LINKER:-z,noexecstack)

if(CMAKE_CXX_FLAGS MATCHES "-O2" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT TRIREME_OPTIMIZE_ALL)
  # -O1, and those parts of -O2 that take next to no time.
  set(TRIREME_LIGHT_OPTIMIZATION -O1 -finline-small-functions -fipa-ra -foptimize-sibling-calls -foptimize-strlen -fpeephole2
                                 -fstore-merging -fstrict-aliasing)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 16 AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    # GCC 16 writes a sixth more code than GCC 12, and code is resident memory. These options copy fewer blocks, and
    # move those that only exceptions reach to pages of their own.
    list(APPEND TRIREME_LIGHT_OPTIMIZATION -fcrossjumping -fno-thread-jumps -freorder-blocks-and-partition)
  endif()
endif()

if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(aarch64|arm)")
  add_compile_options(-fsigned-char)  # as on amd64, where the tests run
endif()
add_compile_options(-Wall -Wextra -Wpedantic)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 12|GNU 16|Clang 14)\\.")
  # Where the project is checked all the time. What another compiler warns of must keep nobody from building.
  add_compile_options(-Werror)
endif()
add_compile_options(-Wno-missing-field-initializers)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # False positives of GCC 12 and 13 inside libstdc++'s own headers at -O2.
  add_compile_options(-Wno-restrict -Wno-maybe-uninitialized -Wno-stringop-overflow -Wno-array-bounds
                      -Wno-dangling-pointer -Wno-free-nonheap-object)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13)
    # New in 13, and wrong about functions that return a reference into one of several arguments.
    add_compile_options(-Wno-dangling-reference)
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
      # -O2 implies these, and GCC rejects a precompiled header in a unit that differs in them.
      add_compile_options(-munroll-only-small-loops -mvzeroupper)
    endif()
  endif()
endif()
if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 15)
  add_compile_options(-Wno-cpp)  # Debian's Abseil includes <ciso646>, which has a #warning in GCC 15's library.
endif()
# GCC spends a tenth of its time collecting garbage, which frees little. A unit needs a ninth more memory without it.
cmake_host_system_information(RESULT megabytes QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR megabytes_per_job "${megabytes} / (${cores} + 2)")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND megabytes_per_job GREATER 1800)
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
if(TRIREME_SANITIZE)
  # Without -fno-sanitize-recover, undefined behaviour is printed and the test still passes.
  add_compile_options(-fsanitize=${TRIREME_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${TRIREME_SANITIZE})
  add_library(trireme_suppressions STATIC "${PROJECT_SOURCE_DIR}/test/support/suppressions.cc")
  target_compile_options(trireme_suppressions PRIVATE -fno-sanitize=all)
  link_libraries("$<LINK_LIBRARY:WHOLE_ARCHIVE,trireme_suppressions>")
endif()

find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(PkgConfig REQUIRED)

add_custom_target(generated)  # The headers that the build writes, which editors need.

if(TRIREME_TESTS)
  enable_testing()
  find_package(GTest REQUIRED)
  include(GoogleTest)
  add_custom_target(main_tests)  # The gtest programs of ./check.
endif()

# Compiles the target's sources as few units, behind the precompiled header of the target `headers` if that exists yet.
function(trireme_compile_merged target headers)
  if(TRIREME_FILES_PER_UNIT GREATER 1)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${TRIREME_FILES_PER_UNIT})
    # A type of one file with a member of another's private type, which one unit now holds.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
  if(TARGET ${headers})
    target_precompile_headers(${target} REUSE_FROM ${headers})
  endif()
endfunction()

# The same, optimized for size in a release build.
function(trireme_compile_small target)
  if(CMAKE_CXX_FLAGS MATCHES "-O2")
    target_compile_options(${target} PRIVATE -Os)
    trireme_compile_merged(${target} trireme_common_headers_small)
  else()
    trireme_compile_merged(${target} trireme_common_headers)
  endif()
endfunction()

# In a build with sanitizers, lengthens the time limits of the tests that add_test has added to this folder so far.
function(trireme_scale_time_limits)
  if(NOT TRIREME_SANITIZE)
    return()
  endif()
  get_directory_property(tests TESTS)
  foreach(test ${tests})
    get_test_property(${test} TIMEOUT seconds)
    math(EXPR seconds "${seconds} * 5")
    set_tests_properties(${test} PROPERTIES TIMEOUT ${seconds})
  endforeach()
endfunction()

# For test programs, and for their precompiled header.
function(trireme_test_options target)
  if(CMAKE_CXX_FLAGS MATCHES "-O2")
    target_compile_options(${target} PRIVATE -Og -g0)  # Optimizing a test takes longer than running it.
    target_link_options(${target} PRIVATE LINKER:--strip-debug)  # Line tables are five sixths of each program.
  elseif(CMAKE_CXX_FLAGS MATCHES "-O1")
    target_compile_options(${target} PRIVATE -O0)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-stringop-overread)  # wrong for short texts in tables of cases
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13)
    target_include_directories(${target} PRIVATE "${CMAKE_SOURCE_DIR}/test/support/printers" "${CMAKE_SOURCE_DIR}/src")
  endif()
endfunction()

function(trireme_test target)
  cmake_parse_arguments(ARG "" "TIMEOUT" "SOURCES;DEPS;LABELS" ${ARGN})
  if(NOT TRIREME_TESTS)
    return()
  endif()
  add_executable(${target} ${ARG_SOURCES})
  target_link_libraries(${target} PRIVATE ${ARG_DEPS} GTest::gmock GTest::gtest_main)
  trireme_compile_merged(${target} trireme_test_headers)
  trireme_test_options(${target})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  if(TRIREME_SANITIZE)
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 30")  # Unoptimized, instrumented code computes up to sixty times slower.
  endif()
  # ctest starts costly tests first. Tests that need root wait in real time, so they must not be the last to run.
  set(cost 0)
  if(ARG_LABELS MATCHES "unit|integration")
    add_dependencies(main_tests ${target})
  else()
    set(cost 10)
  endif()
  # A sanitizer's report from a child process does not change the test's exit code. LABELS is last, because CMake flattens lists here.
  # A parameter's printed value can hold an address, and the gate needs names that stay the same from build to build.
  gtest_discover_tests(${target} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 120 NO_PRETTY_VALUES
    PROPERTIES TIMEOUT ${ARG_TIMEOUT} COST ${cost} FAIL_REGULAR_EXPRESSION "SUMMARY: .*Sanitizer" LABELS "${ARG_LABELS}")
endfunction()

function(trireme_module name)
  cmake_parse_arguments(ARG "SMALL;FAST" "APART;TEST_TIMEOUT" "DEPS;PRIVATE_DEPS;SOURCES" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cc")
  set(tests ${sources})
  list(FILTER sources EXCLUDE REGEX "_test\\.cc$")
  list(FILTER tests INCLUDE REGEX "_test\\.cc$")
  set(root_tests ${tests})
  list(FILTER root_tests INCLUDE REGEX "_root_test\\.cc$")
  list(FILTER tests EXCLUDE REGEX "_root_test\\.cc$")
  add_library(trireme_${name} STATIC ${sources} ${ARG_SOURCES})
  set_property(GLOBAL APPEND PROPERTY TRIREME_LIBRARIES trireme_${name})
  target_include_directories(trireme_${name} PUBLIC "${CMAKE_SOURCE_DIR}/src")
  target_link_libraries(trireme_${name} PUBLIC ${ARG_DEPS} PRIVATE ${ARG_PRIVATE_DEPS})
  if(ARG_SMALL)
    trireme_compile_small(trireme_${name})
  else()
    if(NOT ARG_FAST)
      target_compile_options(trireme_${name} PRIVATE ${TRIREME_LIGHT_OPTIMIZATION})
    endif()
    trireme_compile_merged(trireme_${name} trireme_common_headers)
  endif()
  if(ARG_APART)
    set_target_properties(trireme_${name} PROPERTIES UNITY_BUILD_MODE GROUP)
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP others)
    list(FILTER sources INCLUDE REGEX "/(${ARG_APART})[^/]*$")
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP apart)
  endif()
  if(tests)
    trireme_test(${name}_test SOURCES ${tests} DEPS trireme_${name} ${ARG_PRIVATE_DEPS} LABELS unit
      TIMEOUT ${ARG_TEST_TIMEOUT})
  endif()
  if(root_tests)
    trireme_test(${name}_root_test SOURCES ${root_tests} DEPS trireme_${name} trireme_test_support ${ARG_PRIVATE_DEPS}
      LABELS root)
  endif()
endfunction()

function(trireme_embed target name file)
  set(source "${CMAKE_CURRENT_BINARY_DIR}/embedded_${name}.cc")
  configure_file("${CMAKE_SOURCE_DIR}/cmake/embedded.cc.in" "${source}" @ONLY)
  target_sources(${target} PRIVATE "${source}")
  set_source_files_properties("${source}" PROPERTIES OBJECT_DEPENDS "${file}" SKIP_UNITY_BUILD_INCLUSION ON
                              SKIP_PRECOMPILE_HEADERS ON)
endfunction()
