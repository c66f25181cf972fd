file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cc")
set(tests ${sources})
list(FILTER sources EXCLUDE REGEX "(_test|main)\\.cc$")
list(FILTER tests INCLUDE REGEX "_test\\.cc$")
add_library(trireme_cmd STATIC ${sources})
target_link_libraries(trireme_cmd PUBLIC trireme_machine trireme_diagnosis trireme_kubecfg trireme_simulator)
trireme_compile_merged(trireme_cmd trireme_common_headers)
add_executable(trireme main.cc)
target_link_libraries(trireme PRIVATE trireme_cmd)
if(CMAKE_CXX_FLAGS MATCHES "-O2" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  # Packed relocations save a megabyte of resident memory. The C library refuses those of Debian 12's mold.
  target_link_options(trireme PRIVATE -fuse-ld=bfd LINKER:-z,pack-relative-relocs)
endif()
# One link per component name, as the classic deployment installs them.
foreach(name apiserver controller-manager scheduler kubelet overlay proxy dns ingress kubecfg
             kube-apiserver kube-controller-manager kube-scheduler kube-proxy)
  add_custom_command(TARGET trireme POST_BUILD
    COMMAND ${CMAKE_COMMAND} -E create_symlink trireme "$<TARGET_FILE_DIR:trireme>/${name}")
endforeach()
if(tests)
  trireme_test(cmd_test SOURCES ${tests} DEPS trireme_cmd trireme_test_support LABELS unit)
endif()
