#include "apiserver/admission/dynamic/webhook_metrics.h"

#include <array>

namespace trireme::apiserver::admission {

void WebhookMetrics::observe(const Call& call) {
  constexpr std::array<const char*, 4> kOperations = {"CREATE", "UPDATE", "DELETE", "CONNECT"};
  const std::string operation = kOperations.at(static_cast<size_t>(call.operation));
  const std::string type = call.mutating ? "admit" : "validating";
  const std::string rejected = call.rejected ? "true" : "false";
  const std::string code = std::to_string(call.code);
  durations_.observe({call.name, operation, rejected, type}, call.took);
  requests_.add({code, call.name, operation, rejected, type});
  if (call.rejected)
    rejections_.add({call.failed ? "calling_webhook_error" : "no_error", call.name, operation, code, type});
  if (call.failed && !call.rejected) failed_open_.add({call.name, type});
}

void WebhookMetrics::print(std::string& out) const {
  durations_.print(out);
  requests_.print(out);
  rejections_.print(out);
  failed_open_.print(out);
}

}  // namespace trireme::apiserver::admission
