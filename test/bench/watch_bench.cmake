pkg_check_modules(BENCH_NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
trireme_bench(watch_bench DEPS trireme_client trireme_linux OpenSSL::SSL PkgConfig::BENCH_NGHTTP2)
