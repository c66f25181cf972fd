#pragma once

#include <string>

namespace trireme::linux {

/// The hash that the linker has written into this program (NT_GNU_BUILD_ID), in hexadecimal; empty when there is none.
/// It differs between any two builds of different code, and survives stripping and copying.
std::string build_id();

}  // namespace trireme::linux
