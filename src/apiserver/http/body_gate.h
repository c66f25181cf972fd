#pragma once

#include <condition_variable>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "net/http.h"

namespace trireme::apiserver {

/// Bounds the memory of decoded request bodies, by the number of their values. A body with too many is refused before
/// it is decoded. Large bodies take turns, so that together they stay within the same number.
///
/// A request gives up its turn while it waits for a webhook, but keeps its memory. So the requests of one user, waiting
/// or not, stay within that number too, and those of all users within 1.5 times as many. Thread-safe.
class BodyGate {
 public:
  /// One request's place behind the gate, which its destruction frees. Stays on the thread that has got it.
  using Pass = std::shared_ptr<void>;

  BodyGate(size_t max_values, std::shared_ptr<Clock> clock) : max_values_(max_values), clock_(std::move(clock)) {}

  /// Waits for up to ten seconds. Fails with RequestEntityTooLarge or TooManyRequests. A request that the server makes
  /// while it answers another one uses that one's pass.
  Result<Pass> enter(const net::Request& request, const std::string& user);

 private:
  class Turn;

  size_t count_values(const net::Request& request) const;
  Status wait_for_room(size_t values, const std::string& user);

  const size_t max_values_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t working_ = 0;  ///< The values of the requests that have their turn.
  size_t held_ = 0;     ///< The values of all requests with a pass.
  std::map<std::string, size_t> held_by_user_;
  int waiting_ = 0;
};

/// The refusal of a body that would take too much memory.
Status too_many_values(size_t max_values);

}  // namespace trireme::apiserver
