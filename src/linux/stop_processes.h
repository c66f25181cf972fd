#pragma once

#include <sys/types.h>

#include <map>
#include <string>
#include <vector>

#include "base/clock.h"

namespace trireme::linux {

/// Sends SIGTERM to those of the processes that handle it or have a child that does, and waits until they have
/// ended or `grace` is over. The others have nothing to finish.
void ask_to_stop(std::vector<pid_t> processes, Duration grace);

/// The processes that are process 1 of a container when this object is created. Thread-safe.
class FirstProcesses {
 public:
  FirstProcesses();
  /// Whether that container's process cannot notice SIGTERM: the kernel discards a signal to process 1 that is neither
  /// handled, blocked nor awaited. False if that is unknown, or if the process ignores the signal on purpose.
  bool discards_sigterm(const std::string& container_id) const;

 private:
  std::map<pid_t, std::string> cgroups_;  ///< Runtimes name a container's control group by its id.
};

/// The processes whose parent is one of `parents`.
std::vector<pid_t> children_of(const std::vector<pid_t>& parents);

}  // namespace trireme::linux
