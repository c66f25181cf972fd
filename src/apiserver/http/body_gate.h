#pragma once

#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>

#include "base/clock.h"
#include "base/result.h"
#include "net/http.h"

namespace trireme::apiserver {

/// Bounds the memory of decoded request bodies, by the number of their values. A body with too many is refused before
/// it is decoded. Large bodies take turns, so that together they stay within the same number. Thread-safe.
class BodyGate {
 public:
  /// One request's place behind the gate, which its destruction frees. Stays on the thread that has got it.
  using Pass = std::shared_ptr<void>;

  BodyGate(size_t max_values, std::shared_ptr<Clock> clock) : max_values_(max_values), clock_(std::move(clock)) {}

  /// Waits for up to ten seconds. Fails with RequestEntityTooLarge or TooManyRequests. A request that the server makes
  /// while it answers another one uses that one's pass.
  Result<Pass> enter(const net::Request& request);

 private:
  Status wait_for_room(size_t values);

  const size_t max_values_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t inside_ = 0;
  int waiting_ = 0;
};

/// The refusal of a body that would take too much memory.
Status too_many_values(size_t max_values);

}  // namespace trireme::apiserver
