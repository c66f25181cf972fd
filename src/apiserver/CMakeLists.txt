find_package(ZLIB REQUIRED)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
trireme_grpc_library(trireme_kms_proto "${CMAKE_CURRENT_SOURCE_DIR}/encryption" kms)
trireme_module(apiserver DEPS trireme_base trireme_api trireme_cel trireme_client trireme_store trireme_net
  PRIVATE_DEPS trireme_kms_proto PkgConfig::SODIUM OpenSSL::Crypto ZLIB::ZLIB)
if(TARGET apiserver_test)
  # Suites of parts that need objects run on the whole server, in the test's own process.
  target_link_libraries(apiserver_test PRIVATE trireme_test_api_server)
endif()
