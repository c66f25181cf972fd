# The static libraries come first, because the shared libarchive loads libxml2, ICU and five more, which every running
# server would map. Only the parts for tar, gzip, xz and zstd are linked.
find_package(ZLIB REQUIRED)
foreach(name archive lzma zstd)
  find_library(${name}_library NAMES lib${name}.a ${name} REQUIRED)
endforeach()
trireme_module(host SMALL DEPS trireme_config trireme_linux
               PRIVATE_DEPS ${archive_library} ${lzma_library} ${zstd_library} ZLIB::ZLIB)
if(TARGET host_test)
  target_link_libraries(host_test PRIVATE trireme_test_support)
endif()
