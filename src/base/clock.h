#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <stop_token>

#include "base/saturating.h"

namespace trireme {

/// Nanoseconds. Arithmetic and conversions from other units saturate at about 292 years, in both directions.
using Duration = std::chrono::duration<Saturating, std::nano>;
/// For a number of seconds that is not a constant. Sums of std::chrono::seconds can overflow; sums of these cannot.
using Seconds = std::chrono::duration<Saturating>;
/// Saturates in the years 1677 and 2262.
using WallTime = std::chrono::time_point<std::chrono::system_clock, Duration>;

/// When a wait of `timeout` ends. Use it with `wait_until` unless the timeout is a constant, because the standard
/// library's `wait_for` overflows.
inline std::chrono::steady_clock::time_point deadline_in(Duration timeout) {
  return std::chrono::steady_clock::now() + timeout;
}

/// The source of time, passed in everywhere so that a whole cluster can run on a virtual clock. Thread-safe.
class Clock {
 public:
  virtual ~Clock() = default;

  /// Wall-clock time, for timestamps in objects and certificates.
  virtual WallTime now() const = 0;
  /// Monotonic time since an arbitrary start, for intervals and back-off.
  virtual Duration monotonic() const = 0;
  /// Blocks for `duration`, or until a stop is requested. Returns false when stopped.
  virtual bool sleep_for(Duration duration, std::stop_token stop) = 0;

  /// Cancels its callback when destroyed, unless that has begun; destruction waits for a running callback
  /// (except from inside that callback).
  class Timer {
   public:
    virtual ~Timer() = default;
  };
  /// Calls `callback` once, `delay` from now, on the clock's own thread: callbacks only enqueue and return.
  [[nodiscard]] virtual std::unique_ptr<Timer> call_after(Duration delay, std::function<void()> callback) = 0;
};

/// The machine's clock. One shared timer thread, which starts with the first timer and sleeps until the next is due.
std::shared_ptr<Clock> real_clock();

}  // namespace trireme
