#pragma once

#include <algorithm>
#include <string>

#include "client/work_queue.h"

namespace trireme::client {

/// Called by a worker whose pass for `key` reads `objects` objects. If these are many, the next pass waits in
/// proportion, at most a second, so that it handles many changes at once and uses a bounded share of a core.
inline void batch_changes(WorkQueue& queue, const std::string& key, size_t objects) {
  constexpr size_t kUnbatchedObjects = 100;
  // About fifty times what a controller's pass spends on an object.
  constexpr Duration kPausePerObject = std::chrono::microseconds(100);
  constexpr Duration kLongestPause = std::chrono::seconds(1);
  if (objects <= kUnbatchedObjects) return;
  queue.pause(key, std::min(kPausePerObject * static_cast<int64_t>(objects), kLongestPause));
}

}  // namespace trireme::client
