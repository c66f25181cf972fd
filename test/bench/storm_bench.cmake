trireme_bench(storm_bench DEPS trireme_client trireme_linux OpenSSL::SSL PkgConfig::BENCH_NGHTTP2)
