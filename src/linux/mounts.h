#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/result.h"

/// Mounts of this process's mount namespace. Needs CAP_SYS_ADMIN.
namespace trireme::linux {

/// A tmpfs on `target`, which must exist. `size_bytes` 0: the kernel's default of half the memory.
Status mount_tmpfs(const std::string& target, uint64_t size_bytes, mode_t mode);
/// A file system of huge pages of `page_bytes` each, which every user may use.
Status mount_hugetlbfs(const std::string& target, uint64_t page_bytes);
Status bind_mount(const std::string& source, const std::string& target);
/// Unmounts; detaches a busy mount so that it goes when its last user does. OK when nothing is mounted there.
Status unmount(const std::string& target);
/// Makes the mount that holds `path` shared, so that Bidirectional volumes propagate; binds `path` onto itself first
/// when it is no mount point. Does nothing if that mount is shared already, as under systemd.
Status make_shared_mount(const std::string& path);

/// `path` as the kernel names it in its tables.
std::string without_links(const std::string& path);
/// Mount points at or below `path`, innermost first, by names without symbolic links.
std::vector<std::string> mounts_under(const std::string& path);
bool is_mount_point(const std::string& path);
/// Whether `path` is a mount point of the file system that its parent is on, as `make_shared_mount` makes one.
bool is_mounted_on_itself(const std::string& path);
/// Calls `visit` with a path that leads to the folder which the mount at `point` hides. Needs Linux 5.2.
Status visit_beneath_mount(const std::string& point, const std::function<Status(const std::string& hidden)>& visit);
/// Whether a reboot loses the files at `path`.
bool is_in_memory(const std::string& path);
/// Unmounts everything at or below `prefix`; the first failure, after trying all.
Status unmount_under(const std::string& prefix);

}  // namespace trireme::linux
