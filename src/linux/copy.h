#pragma once

#include <string>

#include "base/status.h"

namespace trireme::linux {

/// Returns when all that was written to the file system of `path` is on the disk.
Status sync_file_system(const std::string& path);

/// Copies a file or a folder's tree, with their modes, and returns when the copy is on the disk. Files that exist at
/// `to` are overwritten.
Status copy_durably(const std::string& from, const std::string& to);

/// Renames a folder to `to`, which is absent or empty. If either is a mount point, the contents are copied and then
/// deleted. An interruption leaves `from` or `to` complete.
Status move_folder(const std::string& from, const std::string& to);

}  // namespace trireme::linux
