#pragma once

#include <memory>
#include <string>

#include "api/value.h"
#include "apiserver/webhook/remote.h"

namespace trireme::apiserver::audit {

/// Takes events. A failure is logged and does not fail the request. Thread-safe.
class Sink {
 public:
  virtual ~Sink() = default;
  virtual void write(const api::Value& event) = 0;
};

struct LogSettings {
  std::string path;  ///< "-": standard output.
  int64_t max_megabytes = 100;
  int64_t max_backups = 0;   ///< 0: all are kept.
  int64_t max_age_days = 0;  ///< 0: any age.
};
/// One line of JSON for each event. A full file is renamed to NAME-TIME.EXTENSION.
Result<std::unique_ptr<Sink>> log_sink(LogSettings settings, std::shared_ptr<Clock> clock);

/// Sends EventLists once a second. While the webhook fails, events wait up to a limit; further ones are dropped.
std::unique_ptr<Sink> webhook_sink(webhook::Remote remote, std::shared_ptr<Clock> clock);

}  // namespace trireme::apiserver::audit
