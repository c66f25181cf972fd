#pragma once

#include <string>
#include <vector>

#include "health/supervisor.h"

namespace trireme::health {

inline constexpr const char* kDiskPart = "disk";

/// An attempt of the part "disk". It fails while the file system of one of the folders is nearly full.
/// `etcd_folder`, which may be among them, needs more room.
Outcome check_disks(const std::vector<std::string>& folders, const std::string& etcd_folder);

}  // namespace trireme::health
