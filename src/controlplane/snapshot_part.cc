#include "controlplane/snapshot_part.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "linux/file.h"

namespace trireme::controlplane {
namespace {

constexpr health::PartName kSnapshots = health::PartName::kSnapshots;
constexpr Duration kPauseAfterFailure = std::chrono::minutes(1);

/// The first snapshot creates the folder.
Status check_snapshot_folder(const std::string& folder) {
  if (::access((folder + "/.").c_str(), W_OK) == 0 || errno == ENOENT) return {};
  return linux::errno_status("write snapshots to", folder, errno);
}

}  // namespace

void add_snapshot_part(health::Supervisor& parts, backup::SnapshotOptions options, const config::DataFolder& folder,
                       backup::OpenState open, std::shared_ptr<Clock> clock) {
  if (options.schedule.empty()) return;
  options.on_command_end = [&parts] { parts.wake(kSnapshots); };
  const auto reconcile =
      [options = std::move(options), folder, open = std::move(open), clock = std::move(clock),
       schedule = std::shared_ptr<backup::SnapshotSchedule>()](const std::stop_token&) mutable -> health::Outcome {
    Status status;
    if (schedule) {
      status = schedule->tick();
    } else {
      TRY_ASSIGN(schedule, backup::SnapshotSchedule::create(options, folder, open, clock));
      status = schedule->command_failure();  // An overdue snapshot waits, so that it does not slow the start down.
    }
    if (status.ok()) status = check_snapshot_folder(options.folder);
    const Duration wait = schedule->until_due().value_or(health::kCheckInterval);
    return {status, wait > Duration::zero() ? std::min(wait, health::kCheckInterval) : kPauseAfterFailure};
  };
  parts.add({.name = kSnapshots,
             .remedy = "Check the folder of snapshots, its free space, and --snapshot-command",
             .patience = std::chrono::minutes(5),
             .reconcile = reconcile,
             .check = health::Check::by_reconciling()});
}

}  // namespace trireme::controlplane
