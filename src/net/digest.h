#pragma once

#include <string>
#include <string_view>

namespace trireme::net {

/// The SHA-256 of `data` as 64 lower-case hexadecimal digits.
std::string sha256_hex(std::string_view data);

}  // namespace trireme::net
