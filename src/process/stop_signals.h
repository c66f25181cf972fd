#pragma once

#include <stop_token>

#include "base/clock.h"

namespace trireme::process {

/// Returns a token that SIGINT or SIGTERM requests. A long-running command calls this once, before it starts any
/// thread.
/// The process feeds systemd's watchdog from then on.
///
/// The signal also begins a countdown: after 3 seconds comes the cut-off (base/cut_off.h), and after 4.5 seconds the
/// process exits, whatever its threads do.
std::stop_token listen_for_stop();

/// Blocks until `stop` is requested.
void wait_for_stop(std::stop_token stop);

/// Holds the countdown while it exists, for a slow stop that the operator has asked for.
class StopDelay {
 public:
  /// The countdown continues when `longest` has passed since the signal.
  explicit StopDelay(Duration longest = Duration::max());
  ~StopDelay();
  StopDelay(const StopDelay&) = delete;
  StopDelay& operator=(const StopDelay&) = delete;

 private:
  const Duration longest_;
};

}  // namespace trireme::process
