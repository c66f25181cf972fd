#pragma once

#include <sys/types.h>

#include <vector>

#include "base/descriptor.h"
#include "base/result.h"
#include "linux/process.h"

/// Passes a server's sockets to its successor, so that no client is refused in between.
namespace trireme::linux {

/// Copies of the process's listening and UDP sockets. Needs Linux 5.6, and the right to trace the process.
Result<std::vector<Descriptor>> copy_listeners(pid_t pid);

/// As ChildProcess::spawn, beside which it is defined. The program inherits `sockets` under their present numbers.
Result<pid_t> spawn_with_sockets(const SpawnOptions& options, const std::vector<Descriptor>& sockets);

}  // namespace trireme::linux
