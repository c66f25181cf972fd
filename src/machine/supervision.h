#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "config/machine.h"
#include "health/reports.h"
#include "health/supervisor.h"

namespace trireme::machine {

using health::PartName;

/// The supervisor of this machine's parts, with what makes their problems known: the data folder's file, the reports to
/// the cluster, and the lines that a start prints.
class Supervision {
 public:
  /// `is_new`: the machine has never run, so a failed part ends the start. Nothing depends on the machine yet, and its
  /// user is waiting for the answer.
  Supervision(const config::Machine& machine, bool is_new, std::shared_ptr<Clock> clock, const std::stop_token& stop);

  health::Supervisor& parts() { return parts_; }
  bool is_new() const { return is_new_; }
  /// Adds the part "report", which publishes the problems of the others.
  void report_through(health::Reporter::Carrier carrier, client::Client client);

  /// Waits for the first attempts of these parts, and prints a line for them unless `title` is empty. Fails only on a
  /// new machine, or after a signal.
  Status await(std::string_view title, const std::vector<PartName>& names);
  /// Notes the end of the start for an upgrade, and prints each problem. Returns "Ready after 900 ms.", or "Started
  /// after" if the part `ready_part` has not succeeded.
  std::string end_start(PartName ready_part, Duration began);

  /// Ends all parts, and withdraws the report. The API server must still answer.
  void stop();

 private:
  void note_change();
  std::vector<health::Problem> reportable() const;

  const std::string node_name_;
  const config::DataFolder data_;
  const bool is_new_;
  const std::shared_ptr<Clock> clock_;
  const std::stop_token stop_;
  std::mutex mutex_;  ///< Orders the writes of the file, and guards `reported_`.
  std::vector<health::Problem> reported_;
  std::optional<health::Reporter> reporter_;
  health::Supervisor parts_;
};

/// The last sentence of a start in a terminal.
const char* how_to_stop(bool keeps_containers);

}  // namespace trireme::machine
