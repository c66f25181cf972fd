#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/clock.h"
#include "kubelet/options.h"

namespace trireme::kubelet {

/// The node conditions MemoryPressure, DiskPressure and PIDPressure.
struct Pressure {
  bool memory = false;
  bool disk = false;
  bool pids = false;

  bool operator==(const Pressure&) const = default;
};

struct Observation {
  uint64_t available = 0;
  uint64_t capacity = 0;
};
/// By signal: "memory.available". A signal that could not be read is absent.
using Observations = std::map<std::string, Observation>;

/// What runs short when a signal is low, as upstream's messages name it: "memory", "ephemeral-storage", "inodes",
/// "pids".
std::string_view resource_of_signal(std::string_view signal);

/// A threshold that calls for an eviction now.
struct Breach {
  std::string signal;
  uint64_t threshold = 0;
  uint64_t available = 0;
  bool hard = false;
};

/// Compares observations with the thresholds over time: grace periods, minimum reclaim, and the transition period of
/// the conditions. Used by one thread. https://kubernetes.io/docs/concepts/scheduling-eviction/node-pressure-eviction/
class PressureTracker {
 public:
  explicit PressureTracker(const KubeletOptions& options) : options_(options) {}

  /// The most urgent breach: memory before the rest, hard before soft.
  std::optional<Breach> observe(const Observations& observations, Duration now);
  Pressure pressure(Duration now) const;

 private:
  using Key = std::pair<std::string, bool>;  ///< Signal, and whether the threshold is hard.

  const KubeletOptions& options_;
  std::map<Key, Duration> met_since_;
  std::set<Key> reclaiming_;                       ///< Breached, and not yet above the minimum reclaim.
  std::map<std::string_view, Duration> last_met_;  ///< By resource.
};

}  // namespace trireme::kubelet
