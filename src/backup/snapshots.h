#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "api/cron.h"
#include "backup/backup.h"
#include "base/clock.h"
#include "base/result.h"
#include "config/data_folder.h"
#include "store/snapshot.h"

/// Backups that a control plane makes by itself: by a schedule, and before another version works on its data.
namespace trireme::backup {

struct SnapshotOptions {
  std::string folder;  ///< Made with mode 0700.
  /// When: as a CronJob's schedule, in the machine's time zone; empty for never.
  std::string schedule = "0 */12 * * *";
  int retention = 5;                          ///< How many scheduled snapshots stay.
  std::string command = {};                   ///< For the shell, with each new snapshot's path as $1; empty: none.
  std::function<void()> on_command_end = {};  ///< Called on the command's thread. May be null.
};

/// A finished snapshot in a folder.
struct SnapshotFile {
  std::string path;
  BackupInfo info;
};

/// Those in `folder` that can be read, newest first. `prefix` is one of the four below.
std::vector<SnapshotFile> list_snapshots(const std::string& folder, std::string_view prefix);
/// The scheduled ones of the server with that data folder, without those of others that share `folder`.
std::vector<SnapshotFile> own_scheduled_snapshots(const std::string& folder, const config::DataFolder& data);
/// A file in the folder that has the last failure of `SnapshotOptions::command`, until the command succeeds.
inline constexpr std::string_view kCommandFailure = "command-failed";
inline constexpr std::string_view kScheduled = "scheduled-";
inline constexpr std::string_view kBeforeUpgrade = "before-upgrade-";
/// `trireme rollback` ignores these two kinds, because they would lead to a program that was given up.
inline constexpr std::string_view kBeforeDowngrade = "before-downgrade-";
inline constexpr std::string_view kFailedUpgrade = "failed-upgrade-";

/// Reads the control plane's state. NotFound when it has none yet.
using OpenState = std::function<Result<std::unique_ptr<store::Snapshot>>()>;

/// A hash of the keys of a state and their revisions, without heartbeats and events.
Result<std::string> digest_of(store::Snapshot& state);

/// Takes the scheduled snapshots. Nothing is written while the state has not changed since the last one; heartbeats and
/// events are no changes. Used by one thread.
class SnapshotSchedule {
 public:
  /// BadRequest when the schedule is none, or the retention less than 1.
  static Result<std::unique_ptr<SnapshotSchedule>> create(SnapshotOptions options, config::DataFolder folder,
                                                          OpenState open, std::shared_ptr<Clock> clock);

  /// Takes a snapshot if one has fallen due since the last one that succeeded, also while the control plane was off.
  /// Fails if that snapshot has failed, or the last run of the command.
  Status tick();
  /// That of the last run, which a file in the folder keeps over restarts.
  Status command_failure() const;
  /// Nothing if no snapshot will ever be due.
  std::optional<Duration> until_due() const;

 private:
  SnapshotSchedule(SnapshotOptions options, config::DataFolder folder, OpenState open, std::shared_ptr<Clock> clock);
  Status take();
  /// The path of `name` in the folder of the snapshots, made unique if that can be shared.
  std::string own_file(std::string_view name) const;
  void run_command(const std::string& snapshot);

  const SnapshotOptions options_;
  const config::DataFolder folder_;
  const OpenState open_;
  const std::shared_ptr<Clock> clock_;
  std::optional<api::CronSchedule> schedule_;
  WallTime considered_;  ///< Up to here nothing is due any more.
  std::jthread command_;
};

/// Returns the path of the new snapshot. Deletes no other, because the upgrade may fail.
Result<std::string> save_upgrade_snapshot(const config::DataFolder& folder, store::Snapshot& state, const Clock& clock);

/// Renames the snapshots of a failed upgrade: `snapshot`, the result of `save_upgrade_snapshot`, and all later ones.
/// May be repeated.
Status set_aside_failed_upgrade(const config::DataFolder& folder, const std::string& snapshot);

/// Backs up the data of another version before this one opens it, when the last start was that version's. Keeps the
/// snapshots of the last three versions.
Status snapshot_before_upgrade(const config::DataFolder& folder, const OpenState& open_state, const Clock& clock);

}  // namespace trireme::backup
