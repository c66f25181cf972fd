#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::net {

/// The SHA-256 of `data` as 64 lower-case hexadecimal digits.
std::string sha256_hex(std::string_view data);

/// For secrets.
Result<std::string> random_bytes(size_t count);

}  // namespace trireme::net
