#include "operations/upgrade/trial.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "backup/snapshots.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "base/wait_notice.h"
#include "health/part_name.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/log_tail.h"
#include "linux/process.h"
#include "linux/selinux.h"
#include "node/trial_socket.h"
#include "operations/upgrade/service.h"
#include "process/connect.h"

namespace trireme::operations {
namespace {

using upgrade::Phase;

constexpr Duration kHealthPoll = std::chrono::milliseconds(500);
/// A short --timeout is for the tried program. Giving up on the other one early would advise a needless restore.
constexpr Duration kShortestReturnTimeout = std::chrono::minutes(2);
/// A program that fails soon after its start must not count as healthy.
constexpr Duration kSteadyTime = std::chrono::seconds(10);
constexpr size_t kQuotedLogLines = 15;

/// A copy of the program that carries the upgrade out.
std::string upgrader_program(const std::string& program) { return program + ".upgrader"; }

class TrialRun {
 public:
  TrialRun(const Runner& runner, Trial trial) : runner_(runner), trial_(std::move(trial)) {}

  Status run() {
    const bool is_resumed = upgrade::is_in_trial(record_.phase);
    Plan plan{.command = "trireme upgrade",
              .summary = fmt::format("Would {}replace {}, and restart\n",
                                     trial_.take_snapshot ? "take a snapshot, " : "", record_.program),
              .verify = [this] { return verify(); },
              .if_undone = ""};
    if (trial_.take_snapshot || !record_.snapshot.empty())
      plan.steps.push_back(
          {"take a snapshot", [this] { return take_snapshot(); }, [this] { return retire_snapshot(); }, is_resumed});
    plan.steps.push_back({"keep a copy of the running program", [this] { return keep_running_program(); },
                          [] { return Status(); }, is_resumed});
    plan.steps.push_back({"replace the program, and restart", [this] { return replace(); },
                          [this] { return go_back(); }, record_.phase == Phase::kGoingBack});
    const Status outcome = runner_.run(std::move(plan));
    // Another operation may have kept an interrupted trial from being continued.
    if (runner_.dry_run || (!outcome.ok() && upgrade::is_in_trial(record_.phase) && !returned_)) return outcome;
    return outcome.ok() ? keep() : give_up(outcome);
  }

 private:
  Status take_snapshot() {
    TRY_ASSIGN(record_.snapshot, trial_.take_snapshot());
    log::print(fmt::format("The cluster's state is saved in {}\n", record_.snapshot));
    return {};
  }

  /// An earlier program that is not healthy may need a rollback to the state before this upgrade.
  Status retire_snapshot() const {
    if (record_.snapshot.empty() || (returned_ && !returned_->ok())) return {};
    return returned_ ? backup::set_aside_failed_upgrade(host_.data, record_.snapshot)
                     : linux::remove_tree(record_.snapshot);
  }

  Status keep_running_program() {
    const node::TrialResult pods = node::request_trial(host_.data, node::TrialDepth::kCluster);
    record_.has_tried_cluster = pods.verdict == node::TrialResult::Verdict::kPassed;
    if (!pods.status().ok()) record_.unhealthy_before.emplace_back(text_of(health::PartName::kPods));
    for (const health::Problem& problem : trial_.find_problems()) record_.unhealthy_before.push_back(problem.part);
    record_.fallback = record_.program + (record_.is_back ? ".newer" : ".replaced");
    TRY(copy_program(trial_.running_program, record_.fallback));
    if (!record_.restart_command.empty()) return {};
    TRY(copy_program(host_.path("/proc/self/exe"), upgrader_program(record_.program)));
    TRY(linux::label_as_service_program(upgrader_program(record_.program)));
    return add_resuming_unit(host_, upgrader_program(record_.program));
  }

  Status replace() {
    if (std::exchange(record_.phase, Phase::kTrial) != Phase::kTrial) TRY(write_record(host_.data, record_));
    log::print(fmt::format("Restarting with the {} program\n", tried_));
    log_before_ = linux::last_log_lines(log_file_, kQuotedLogLines);
    return blame(start_from(next_program(record_.program)));
  }

  Status verify() {
    return record_.phase == Phase::kGoingBack ? Status::unavailable(record_.message)
                                              : blame(await_health(record_.timeout));
  }

  /// Quotes the log now, because the other program will add its own lines.
  Status blame(const Status& status) {
    if (status.ok()) return {};
    const std::string tail = record_.restart_command.empty() ? host_.log_tail(host_.unit())
                                                             : linux::last_log_lines(log_file_, kQuotedLogLines);
    if (!tail.empty() && tail != log_before_) log::print(fmt::format("The end of its log:\n{}\n", trimmed(tail)));
    record_.message = fmt::format("the {} program did not become healthy: {}", tried_, status.message());
    return Status::unavailable(record_.message);
  }

  /// Never fails, because a trial that stays open would be resumed for ever.
  Status go_back() {
    record_.phase = Phase::kGoingBack;
    // The tried program may have filled the disk, and the way back needs no space.
    static_cast<void>(write_record(host_.data, record_));
    log::print(fmt::format("Going back to the {} program\n", other_));
    returned_ = [&]() -> Status {
      // If the program was never replaced, its copy would only cause a restart.
      if (linux::exists(next_program(record_.program))) TRY(linux::remove_tree(record_.fallback));
      TRY(linux::remove_tree(next_program(record_.program)));
      TRY(start_from(record_.fallback));
      return await_health(std::max(record_.timeout, kShortestReturnTimeout));
    }();
    return {};
  }

  /// Moves `source` to the program's place and restarts, unless that has happened.
  Status start_from(const std::string& source) const {
    TRY(linux::label_as_service_program(source));
    if (linux::exists(source)) TRY(linux::move_durably(source, record_.program));
    return host_.process_of(record_.program) != 0 ? Status() : begin_restart(host_, record_.restart_command);
  }

  Status check_health(pid_t pid) const {
    if (pid == 0) return Status::unavailable("it does not run");
    // The earlier program may be of a release that does not write this file.
    if (record_.phase == Phase::kTrial && linux::read_pid_file(host_.data.started_file()) != pid)
      return Status::unavailable("it has not ended its start");
    for (const health::Problem& problem : trial_.find_problems()) {
      if (std::ranges::count(record_.unhealthy_before, problem.part) == 0)
        return Status::unavailable(fmt::format("{}: {}", problem.part, problem.cause));
    }
    if (host_.is_node()) return {};
    TRY_ASSIGN(const auto admin, process::connect_by_kubeconfig(host_.data.kubeconfig_file(), "trireme-upgrade",
                                                                std::chrono::seconds(10)));
    return admin->get_path("/readyz").status().with_context("the API server");
  }

  Status await_health(Duration timeout) const {
    Clock& clock = *host_.clock;
    const Duration deadline = clock.monotonic() + timeout;
    Duration last_unwell = clock.monotonic();
    WaitNotice notice(clock);
    for (pid_t seen = 0;; clock.sleep_for(kHealthPoll, {})) {
      const pid_t pid = host_.process_of(record_.program);
      if (seen != 0 && pid != seen) return Status::unavailable("it has ended after its start");
      seen = pid;
      const Status healthy = check_health(pid);
      const Duration now = clock.monotonic();
      if (healthy.ok() && now - last_unwell >= kSteadyTime) return {};
      notice.show(healthy.ok() ? "the program must stay healthy for ten seconds" : healthy.message());
      if (healthy.ok()) continue;
      last_unwell = now;
      if (now > deadline) return healthy.with_context("after " + format_duration(timeout));
    }
  }

  /// The installation is an operation of its own, so it runs after this one has ended.
  Status keep() {
    const Status refreshed = record_.restart_command.empty() ? refresh_installation(host_, record_.program) : Status();
    if (!refreshed.ok()) log::print(fmt::format("Run `trireme install` to update the unit: {}\n", refreshed.message()));
    log::print(fmt::format("The {} program is healthy\n", tried_));
    return end(Phase::kDone);
  }

  Status give_up(const Status& failure) {
    record_.message = returned_ ? failure.message() : "nothing was changed: " + failure.message();
    if (returned_ && returned_->ok()) {
      record_.message += fmt::format(". The {} program runs again", other_);
    } else if (returned_) {
      record_.message +=
          fmt::format(". The {} program is back, and not healthy either: {}", other_, returned_->message());
      if (!record_.snapshot.empty())
        record_.message += fmt::format(". If it cannot read the data, run `trireme restore {}`", record_.snapshot);
    } else if (!record_.fallback.empty()) {
      TRY(linux::remove_tree(record_.fallback));
    }
    TRY(end(Phase::kFailed));
    return {failure.reason(), record_.message};
  }

  Status end(Phase phase) {
    record_.phase = phase;
    if (record_.restart_command.empty()) TRY(remove_resuming_unit(host_));
    // On a full disk, the record needs the space of these two.
    TRY(linux::remove_tree(upgrader_program(record_.program)));
    TRY(linux::remove_tree(next_program(record_.program)));
    TRY(write_record(host_.data, record_));
    return tidy_programs(record_);
  }

  const Runner& runner_;
  const host::Host& host_ = runner_.host;
  Trial trial_;
  upgrade::Record& record_ = trial_.record;
  const char* const tried_ = record_.is_back ? "earlier" : "new";
  const char* const other_ = record_.is_back ? "newer" : "earlier";
  const std::string log_file_ = host_.data.upgrade_folder() + "/log";  ///< It has the output of a restart command.
  std::string log_before_;
  std::optional<Status> returned_;  ///< How the other program is, once it is back.
};

}  // namespace

Status copy_program(const std::string& from, const std::string& to) {
  TRY(linux::remove_tree(to));
  return linux::copy_durably(from, to);
}

Status run_trial(const Runner& runner, Trial trial) { return TrialRun(runner, std::move(trial)).run(); }

Status tidy_programs(const upgrade::Record& record) {
  const std::string previous = upgrade::previous_program(record.program);
  if (record.phase != Phase::kDone || record.fallback == previous || !linux::exists(record.fallback)) return {};
  if (!record.is_back) return linux::move_durably(record.fallback, previous);
  TRY(linux::remove_tree(previous));
  return linux::remove_tree(record.fallback);
}

}  // namespace trireme::operations
