#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace trireme::controllers {

/// A field's seconds as a duration: nothing when the field is not set, or longer than a clock can tell, which is for
/// ever; zero for a negative one.
inline std::optional<Duration> finite_seconds(const std::optional<int64_t>& wanted) {
  constexpr int64_t kLongest = int64_t{100} * 365 * 24 * 3600;
  if (!wanted || *wanted > kLongest) return std::nullopt;
  return Seconds(std::max<int64_t>(*wanted, 0));
}

}  // namespace trireme::controllers
