#pragma once

#include <memory>
#include <string>

#include "api/value.h"
#include "apiserver/webhook/remote.h"

namespace trireme::apiserver::audit {

/// Takes events. A failure is logged. Thread-safe.
class Sink {
 public:
  virtual ~Sink() = default;
  /// `before_request`: the event is of the stage RequestReceived. False if the request must not be executed, because
  /// the sink is strict and has not taken the event.
  virtual bool write(const api::Value& event, bool before_request) = 0;
};

/// --audit-log-mode and --audit-webhook-mode.
enum class Mode { kBatch, kBlocking, kBlockingStrict };

struct LogSettings {
  std::string path;  ///< "-": standard output.
  int64_t max_megabytes = 100;
  int64_t max_backups = 0;      ///< 0: all are kept.
  int64_t max_age_days = 0;     ///< 0: any age.
  Mode mode = Mode::kBlocking;  ///< A log is written at once in every mode.
};
/// One line of JSON for each event. A full file is renamed to NAME-TIME.EXTENSION.
Result<std::unique_ptr<Sink>> log_sink(LogSettings settings, std::shared_ptr<Clock> clock);

/// Sends EventLists once a second. While the webhook fails, events wait up to a limit; further ones are dropped. In
/// the blocking modes a request waits until its first event has been sent.
std::unique_ptr<Sink> webhook_sink(webhook::Remote remote, Mode mode, std::shared_ptr<Clock> clock);

}  // namespace trireme::apiserver::audit
