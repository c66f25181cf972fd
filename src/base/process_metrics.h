#pragma once

#include <string>

#include "base/clock.h"

namespace trireme::metrics {

/// Appends the process_* metrics that every Prometheus client has: CPU time, memory, descriptors, threads,
/// start time.
void print_process(std::string& out, WallTime started);

}  // namespace trireme::metrics
