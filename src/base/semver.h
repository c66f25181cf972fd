#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace trireme {

/// A version by https://semver.org/spec/v2.0.0.html, without its build metadata, which has no order.
struct Semver {
  uint64_t major = 0;
  uint64_t minor = 0;
  uint64_t patch = 0;
  std::vector<std::string> prerelease;

  /// "1.2.3", "1.2.3-rc.1+build5".
  static std::optional<Semver> parse(std::string_view text);

  std::strong_ordering operator<=>(const Semver& other) const;
  bool operator==(const Semver& other) const = default;
};

}  // namespace trireme
