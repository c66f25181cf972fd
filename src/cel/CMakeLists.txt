find_package(simdjson REQUIRED)
pkg_check_modules(RE2 REQUIRED IMPORTED_TARGET re2)
trireme_module(cel DEPS trireme_api PRIVATE_DEPS simdjson::simdjson PkgConfig::RE2)
