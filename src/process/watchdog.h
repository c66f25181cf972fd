#pragma once

#include <memory>

#include "base/clock.h"
#include "base/watched_loop.h"

namespace trireme::process {

/// Decides whether this process still works: its clock fires timers, and each WatchedLoop answers. One thread uses it.
class Watchdog {
 public:
  explicit Watchdog(std::shared_ptr<Clock> clock);

  /// Whether timers and loops have answered since the last call. They are excused while a thread waits for a disk,
  /// because they may be waiting for that thread, and a restart would not help.
  bool check();

 private:
  const std::shared_ptr<Clock> clock_;
  std::unique_ptr<Clock::Timer> timer_;
  const WatchedLoop timers_;
};

/// If systemd expects it, starts a thread that sends "WATCHDOG=1" after each passed check, until the process exits.
void feed_service_watchdog();

}  // namespace trireme::process
