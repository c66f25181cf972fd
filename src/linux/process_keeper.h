#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "base/clock.h"
#include "base/result.h"
#include "base/wakeup.h"

namespace trireme::linux {

/// Minds a process and has it started again when it ends: soon at first, later when it does not stay. Sleeps in
/// between. Thread-safe.
class ProcessKeeper {
 public:
  /// Starts the process anew and returns its id. Called on the keeper's thread.
  using Restart = std::function<Result<pid_t>()>;

  /// `name` is for messages. `log_file` is the process's log, which is rotated within a minute of reaching 10 MiB.
  ProcessKeeper(std::string name, std::string log_file, std::shared_ptr<Clock> clock, Restart restart);
  /// The process goes on.
  ~ProcessKeeper();
  ProcessKeeper(const ProcessKeeper&) = delete;
  ProcessKeeper& operator=(const ProcessKeeper&) = delete;

  /// The process to mind from now on, a child or any other.
  void watch(pid_t pid);

 private:
  void run(const std::stop_token& stop);
  pid_t watched();

  const std::string name_;
  const std::string log_file_;
  const std::shared_ptr<Clock> clock_;
  const Restart restart_;
  const Wakeup wake_;  ///< There is another process to mind, or none any more.
  std::mutex mutex_;
  pid_t pid_ = 0;
  std::jthread thread_;
};

}  // namespace trireme::linux
