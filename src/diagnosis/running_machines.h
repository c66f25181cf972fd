#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

/// Finds running servers and nodes in the process table, which needs no access to their data folders. Only processes of
/// root and of this user count, and only in this network namespace.
namespace trireme::diagnosis {

/// Like `Host::running_process`, but also for a folder that this user may not read. There, 0 does not prove that none
/// runs.
pid_t visible_process(const std::string& data_dir);

/// The flags of a running `trireme up` with a data folder of its own, such as that of ./run. Empty if there is none, or
/// if the default folder has a cluster.
std::vector<std::string> flags_of_running_cluster();

}  // namespace trireme::diagnosis
