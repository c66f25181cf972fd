#include "upgrade/trial.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "backup/snapshots.h"
#include "base/duration.h"
#include "base/log.h"
#include "diagnosis/problems.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/process.h"
#include "process/connect.h"
#include "upgrade/service.h"

namespace trireme::upgrade {
namespace {

constexpr Duration kHealthPoll = std::chrono::milliseconds(500);
/// A program that fails soon after its start must not count as healthy.
constexpr Duration kSteadyTime = std::chrono::seconds(10);

std::vector<health::Problem> own_problems(const config::DataFolder& folder) {
  config::Machine machine{folder};
  machine.node_name = "this machine";
  return diagnosis::find_problems(machine, std::nullopt, real_clock()->now());
}

/// The id of the data folder's process if it runs the file that is at `program` now; else 0.
pid_t process_of(const config::DataFolder& folder, const std::string& program) {
  const pid_t pid = host::Host{folder}.running_process();
  std::error_code error;
  return pid != 0 && std::filesystem::equivalent(fmt::format("/proc/{}/exe", pid), program, error) ? pid : 0;
}

Status check_health(const config::DataFolder& folder, const Record& record, pid_t pid) {
  if (pid == 0) return Status::unavailable("it does not run");
  // The earlier program may be of a release that does not write this file.
  if (record.phase == Phase::kTrial && linux::read_pid_file(folder.started_file()) != pid)
    return Status::unavailable("it has not ended its start");
  for (const health::Problem& problem : own_problems(folder)) {
    if (std::ranges::count(record.unhealthy_before, problem.part) == 0)
      return Status::unavailable(fmt::format("{}: {}", problem.part, problem.cause));
  }
  if (linux::exists(folder.membership_file())) return {};
  TRY_ASSIGN(const auto admin,
             process::connect_by_kubeconfig(folder.kubeconfig_file(), "trireme-upgrade", std::chrono::seconds(10)));
  return admin->get_path("/readyz").status().with_context("the API server");
}

/// Moves `source` to the program's place unless that has happened, and waits until that program runs and is healthy.
Status run_from(const std::string& source, const config::DataFolder& folder, const Record& record) {
  if (linux::exists(source)) TRY(linux::move_durably(source, record.program));
  if (process_of(folder, record.program) == 0) TRY(restart(folder, record));
  const auto clock = real_clock();
  const Duration deadline = clock->monotonic() + record.timeout;
  Duration last_unwell = clock->monotonic();
  for (pid_t seen = 0;; clock->sleep_for(kHealthPoll, {})) {
    const pid_t pid = process_of(folder, record.program);
    if (seen != 0 && pid != seen) return Status::unavailable("it has ended after its start");
    seen = pid;
    const Status healthy = check_health(folder, record, pid);
    const Duration now = clock->monotonic();
    if (healthy.ok() && now - last_unwell >= kSteadyTime) return {};
    if (healthy.ok()) continue;
    last_unwell = now;
    if (now > deadline) return healthy.with_context("after " + format_duration(record.timeout));
  }
}

Status end_trial(const config::DataFolder& folder, const Record& record) {
  if (record.restart_command.empty()) TRY(remove_resuming_unit());
  TRY(linux::remove_tree(upgrader_program(record.program)));
  TRY(write_record(folder, record));
  if (!record.is_back || record.phase != Phase::kDone) return {};
  TRY(linux::remove_tree(fallback_program(record)));
  return linux::remove_tree(previous_program(record.program));
}

}  // namespace

std::vector<std::string> unhealthy_parts(const config::DataFolder& folder) {
  std::vector<std::string> parts;
  for (const health::Problem& problem : own_problems(folder)) parts.push_back(problem.part);
  return parts;
}

Status finish_trial(const config::DataFolder& folder, Record record) {
  if (record.phase == Phase::kTrial) {
    log::print(fmt::format("Restarting with the new program; the earlier one is {}\n", fallback_program(record)));
    const Status tried = run_from(next_program(record.program), folder, record);
    if (tried.ok()) {
      const Status refreshed = record.restart_command.empty() ? refresh_installation(folder, record.program) : Status();
      if (!refreshed.ok())
        log::print(fmt::format("Run `trireme install` to update the unit: {}\n", refreshed.message()));
      log::print("The new program is healthy\n");
      record.phase = Phase::kDone;
      return end_trial(folder, record);
    }
    record.phase = Phase::kGoingBack;
    record.message = "the new program did not become healthy: " + tried.message();
    // The new program may have filled the disk, and the way back needs no space.
    static_cast<void>(write_record(folder, record));
  }
  log::print("Going back to the earlier program\n");
  TRY(linux::remove_tree(next_program(record.program)));
  const Status returned = run_from(fallback_program(record), folder, record);
  record.message += returned.ok() ? ". The earlier program runs again"
                                  : ". The earlier program is back, and not healthy either: " + returned.message();
  if (!returned.ok() && !record.snapshot.empty())
    record.message += fmt::format(". If it cannot read the data, run `trireme restore {}`", record.snapshot);
  // An earlier program that is not healthy may need a rollback to the state before this upgrade.
  const Status renamed = returned.ok() ? backup::set_aside_failed_upgrade(folder, record.snapshot) : Status();
  if (!renamed.ok()) record.message += ". The snapshots of this upgrade could not be set aside: " + renamed.message();
  record.phase = Phase::kFailed;
  TRY(end_trial(folder, record));
  return Status::unavailable(record.message);
}

}  // namespace trireme::upgrade
