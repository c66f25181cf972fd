#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"

namespace trireme::linux {

/// Limits what an empty directory may come to hold, by a project quota of its own (ext4 or XFS mounted with prjquota,
/// Linux 5.14). The project's id is free again when the directory is deleted. Thread-safe.
/// MethodNotAllowed where the kernel or the file system has no project quotas.
Status limit_directory(const std::string& path, uint64_t bytes);

}  // namespace trireme::linux
