#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "linux/cgroup.h"

/// What one process uses, read from /proc. `proc` is the folder of the process: "/proc/self", "/proc/812".
namespace trireme::linux {

struct ProcessUsage {
  CgroupUsage usage;  ///< Without the process's children. Usage and working set are both its resident memory.
  WallTime started;
  uint64_t swap_bytes = 0;
  std::string cgroup;  ///< In the v2 hierarchy; empty without one.
};
Result<ProcessUsage> process_usage(const std::string& proc);

struct OpenFiles {
  uint64_t descriptors = 0;
  uint64_t sockets = 0;  ///< Among the descriptors.
};
/// Zeros if the process has ended.
OpenFiles open_files(const std::string& proc);
/// The soft limit of open files. Nothing if the process has ended.
std::optional<uint64_t> open_files_limit(const std::string& proc);

/// The process that listens at a Unix socket. NotFound if it is in another PID namespace.
Result<pid_t> listening_process(const std::string& socket_path);

}  // namespace trireme::linux
