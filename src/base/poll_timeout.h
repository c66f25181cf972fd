#pragma once

#include <algorithm>
#include <chrono>

#include "base/clock.h"

namespace trireme {

/// The milliseconds that poll(2) takes for `timeout`: rounded up, at most 24 days, and never negative, which would mean
/// no limit.
inline int poll_timeout(Duration timeout) {
  using Milliseconds = std::chrono::duration<Saturating, std::milli>;
  return std::max(0, std::chrono::ceil<Milliseconds>(timeout).count().to<int>());
}

}  // namespace trireme
