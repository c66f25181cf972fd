#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/mount.h"

/// What a machine sees of the file system. These run in its process 1, in a private mount namespace.
namespace trireme::cluster {

/// Where a node has this program.
inline constexpr const char* kNodeProgram = "/run/bin/trireme";

/// Makes the folder `root` this namespace's "/". The host's programs, libraries and CAs are mounted there read-only, so
/// a node needs no image, and all that it or a hostPath volume writes is in `root`. The host's group `cgroup` is at
/// /sys/fs/cgroup.
Status enter_node_root(const std::string& root, const std::string& cgroup, const std::vector<Mount>& mounts);

/// Keeps the host's files and control groups.
Status mount_own_proc_and_sys();

}  // namespace trireme::cluster
