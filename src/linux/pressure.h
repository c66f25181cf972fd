#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

/// Pressure stall information: how long tasks have waited for a resource. https://docs.kernel.org/accounting/psi.html
namespace trireme::linux {

struct Pressure {
  struct Stall {
    double avg10 = 0, avg60 = 0, avg300 = 0;  ///< Percent of the last 10, 60 and 300 seconds.
    uint64_t total_us = 0;
  };
  Stall some;  ///< At least one task waited.
  Stall full;  ///< All tasks waited.
};

/// Parses a control group's file such as `cpu.pressure`. Nothing when the text has no figures.
std::optional<Pressure> parse_pressure(std::string_view text);

}  // namespace trireme::linux
