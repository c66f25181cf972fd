find_package(SQLite3 REQUIRED)
if(NOT TARGET SQLite3::SQLite3) # Debian's CMake knows only the deprecated name.
  add_library(SQLite3::SQLite3 ALIAS SQLite::SQLite3)
endif()

trireme_grpc_library(trireme_etcd_proto "${CMAKE_CURRENT_SOURCE_DIR}/etcd" etcd)
trireme_module(store FAST DEPS trireme_base PRIVATE_DEPS trireme_linux trireme_net trireme_etcd_proto SQLite3::SQLite3)
if(TARGET store_test)
  target_link_libraries(store_test PRIVATE trireme_test_support)
endif()
