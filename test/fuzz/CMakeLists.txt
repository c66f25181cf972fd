# Fuzzers of every parser of outside bytes. With clang they are libFuzzer programs; elsewhere a small driver mutates
# the seeds for a bounded number of runs. `ctest -L fuzz` runs each briefly; the asan preset makes them worth most.
#   build/asan/bin/fuzz_yaml -runs=1000000 -seed=7 [file...]
set(fuzz_runs 3000)

function(trireme_fuzzer name)
  add_executable(fuzz_${name} ${name}_fuzz.cc)
  target_link_libraries(fuzz_${name} PRIVATE ${ARGN} trireme_api trireme_linux trireme_base)
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    target_compile_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_sources(fuzz_${name} PRIVATE driver.cc)
  endif()
  add_test(NAME fuzz_${name} COMMAND fuzz_${name} -runs=${fuzz_runs} -seed=1)
  set_tests_properties(fuzz_${name} PROPERTIES LABELS fuzz TIMEOUT 120)
endfunction()

foreach(target json yaml proto patch apply selector schema quantity cron netlink)
  trireme_fuzzer(${target})
endforeach()
trireme_fuzzer(cel trireme_cel)
trireme_fuzzer(dns trireme_dns)
trireme_fuzzer(join trireme_join)
