#pragma once

#include <string>

#include "apiserver/admission/admission.h"
#include "base/metrics.h"

namespace trireme::apiserver::admission {

/// Upstream's metrics of admission webhooks. Thread-safe.
class WebhookMetrics {
 public:
  struct Call {
    const std::string& name;
    bool mutating;
    Operation operation;
    Duration took;
    int code;     ///< 200, that of the denial, or 503 when the call failed.
    bool failed;  ///< There was no valid answer.
    bool rejected;
  };

  void observe(const Call& call);
  void print(std::string& out) const;

 private:
  trireme::metrics::Histograms durations_{"apiserver_admission_webhook_admission_duration_seconds",
                                          "Time that admission webhooks took.",
                                          {"name", "operation", "rejected", "type"},
                                          {0.005, 0.025, 0.1, 0.5, 1, 2.5, 10, 25}};
  trireme::metrics::Counters requests_{"apiserver_admission_webhook_request_total",
                                       "Calls of admission webhooks.",
                                       {"code", "name", "operation", "rejected", "type"}};
  trireme::metrics::Counters rejections_{"apiserver_admission_webhook_rejection_count",
                                         "Requests that admission webhooks refused.",
                                         {"error_type", "name", "operation", "rejection_code", "type"}};
  trireme::metrics::Counters failed_open_{
      "apiserver_admission_webhook_fail_open_count", "Failed calls that were ignored.", {"name", "type"}};
};

}  // namespace trireme::apiserver::admission
