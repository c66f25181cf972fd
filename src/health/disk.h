#pragma once

#include <string>
#include <utility>
#include <vector>

#include "health/supervisor.h"

namespace trireme::health {

inline constexpr const char* kDiskPart = "disk";

/// An attempt of the part "disk". It fails while the file system of one of the folders has fewer free MiB than given.
Outcome check_disks(const std::vector<std::pair<std::string, int64_t>>& folders);

}  // namespace trireme::health
