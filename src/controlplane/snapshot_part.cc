#include "controlplane/snapshot_part.h"

#include <algorithm>
#include <utility>

namespace trireme::controlplane {
namespace {

constexpr const char* kSnapshots = "snapshots";
/// The schedule is by the wall clock, which may be set meanwhile.
constexpr Duration kLongestPause = std::chrono::minutes(5);
/// Also after a start, which an overdue snapshot must not slow down.
constexpr Duration kPauseAfterFailure = std::chrono::minutes(1);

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
      status = schedule->command_failure();
    }
    const Duration wait = schedule->until_due().value_or(kLongestPause);
    return {status, wait > Duration::zero() ? std::min(wait, kLongestPause) : kPauseAfterFailure};
  };
  parts.add({.name = kSnapshots,
             .remedy = "Check the folder of snapshots, its free space, and --snapshot-command",
             .patience = std::chrono::minutes(5),
             .reconcile = reconcile});
}

}  // namespace trireme::controlplane
