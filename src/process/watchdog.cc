#include "process/watchdog.h"

#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "linux/process.h"
#include "linux/service_manager.h"

namespace trireme::process {

Watchdog::Watchdog(std::shared_ptr<Clock> clock)
    : clock_(std::move(clock)),
      timers_([this](std::function<void()> answer) { timer_ = clock_->call_after({}, std::move(answer)); }) {}

bool Watchdog::check() { return WatchedLoop::ping_all() || !linux::blocked_threads().empty(); }

void feed_service_watchdog() {
  constexpr int kChecksPerTimeout = 4;
  const std::optional<Duration> timeout = linux::watchdog_timeout();
  if (!timeout) return;
  named_thread("watchdog", [interval = *timeout / kChecksPerTimeout, clock = real_clock()] {
    Watchdog watchdog(clock);
    do {
      if (watchdog.check()) {
        linux::notify_service_manager("WATCHDOG=1");
      } else {
        log::error("The timers or an event loop do not answer; systemd restarts the service if that lasts");
      }
    } while (clock->sleep_for(interval, {}));
  }).detach();
}

}  // namespace trireme::process
