#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"

namespace trireme::linux {

/// Empties a log of more than `limit` bytes, after saving its last `limit` bytes as "PATH.1". The writer keeps its
/// descriptor, which it must have opened for appending; what it writes during the call may be lost. OK without a file.
Status rotate_log(const std::string& path, int64_t limit);

}  // namespace trireme::linux
