# These include the kernel's network headers, and other files the C library's.
trireme_module(linux APART "conntrack|netlink|nft|wireguard" DEPS trireme_base)
if(TARGET linux_test)
  target_link_libraries(linux_test PRIVATE trireme_test_support)
  set_source_files_properties(survivors_test.cc PROPERTIES COMPILE_DEFINITIONS "TRIREME_NODE_MANUAL=\"${CMAKE_SOURCE_DIR}/docs/node.md\"")
endif()
