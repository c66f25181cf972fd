#include "base/health_metrics.h"

#include <fmt/format.h>

namespace trireme::metrics {

void HealthOutcomes::count(std::string_view check, std::string_view endpoint, bool healthy) {
  totals_.add({std::string(check), healthy ? "success" : "error", std::string(endpoint)});
  const std::lock_guard lock(mutex_);
  latest_[{std::string(check), std::string(endpoint)}] = healthy;
}

std::string HealthOutcomes::text() const {
  std::string out;
  print_head(out, "kubernetes_healthcheck", "gauge",
             "[STABLE] This metric records the result of a single healthcheck.");
  const std::lock_guard lock(mutex_);
  for (const auto& [labels, healthy] : latest_)
    out += fmt::format("kubernetes_healthcheck{} {:d}\n", label_text({"name", "type"}, labels), healthy);
  totals_.print(out);
  return out;
}

}  // namespace trireme::metrics
