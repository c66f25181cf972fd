# The toolchain file of the preset tsan. Debian 12 and 13 have clang 22 beside their default clang.
find_program(CMAKE_CXX_COMPILER NAMES clang++-22 clang++ REQUIRED)
