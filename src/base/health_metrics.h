#pragma once

#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "base/metrics.h"

namespace trireme::metrics {

/// The outcomes of a component's health checks, as it serves them at /metrics/slis. Thread-safe.
/// https://kubernetes.io/docs/reference/instrumentation/slis/
class HealthOutcomes {
 public:
  /// `endpoint` is "healthz", "livez" or "readyz".
  void count(std::string_view check, std::string_view endpoint, bool healthy);
  std::string text() const;

 private:
  mutable std::mutex mutex_;
  std::map<Labels, bool> latest_;  ///< By check and endpoint.
  Counters totals_{"kubernetes_healthchecks_total",
                   "[STABLE] This metric records the results of all healthcheck.",
                   {"name", "status", "type"}};
};

}  // namespace trireme::metrics
