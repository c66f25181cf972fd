#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "apiserver/http/context.h"
#include "base/health_metrics.h"
#include "base/status.h"

namespace trireme::apiserver {

/// /healthz, /livez and /readyz with their checks, each also at a path of its own; `?verbose` lists them and
/// `?exclude=NAME` leaves some out. https://kubernetes.io/docs/reference/using-api/health-checks/
/// Counts what the checks found, for /metrics/slis. https://kubernetes.io/docs/reference/instrumentation/slis/
class Health {
 public:
  enum class Scope { kEverywhere, kReadiness };  ///< Which of the three paths have a check.

  /// With what holds as soon as the server answers: those parts of it that start before.
  Health();
  /// Registered before serving; thread-safe afterwards.
  void add(std::string name, std::function<Status()> check, Scope scope = Scope::kEverywhere);
  /// From now on /readyz fails with the check "shutdown".
  void begin_shutdown() { shutting_down_ = true; }
  /// False when the path is none of its own.
  bool serve(RequestContext& context) const;
  std::vector<std::string> paths() const;
  /// The counts as Prometheus text.
  std::string metrics() const { return outcomes_.text(); }

 private:
  struct Check {
    std::string name;
    std::function<Status()> run;
    Scope scope;
  };
  /// The checks of "healthz", "livez" or "readyz", in the order of their lists.
  std::vector<Check> checks_of(std::string_view endpoint) const;

  std::vector<Check> checks_;
  std::atomic<bool> shutting_down_ = false;
  mutable trireme::metrics::HealthOutcomes outcomes_;
};

}  // namespace trireme::apiserver
