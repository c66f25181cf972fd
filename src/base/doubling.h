#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.h"

/// Delays between retries that double up to a limit.
namespace trireme {

/// The delay that follows `delay`: twice as long, and at most `longest`.
template <typename Delay>
constexpr Delay doubled(Delay delay, Delay longest) {
  return std::min<Delay>(delay * 2, longest);
}

/// `first` doubled `doublings` times, and at most `longest`. A large count does not overflow; a negative one means 0.
constexpr Duration doubled_times(Duration first, int doublings, Duration longest) {
  Duration delay = std::min(first, longest);
  for (int i = 0; i < doublings && delay < longest; ++i) delay = doubled(delay, longest);
  return delay;
}

/// Between half of `delay` and all of it, so that clients that have failed together do not return together.
constexpr Duration jittered_down(Duration delay, uint32_t random) { return delay * (50 + random % 51) / 100; }

}  // namespace trireme
