#include "backup/snapshots.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <utility>

#include "api/time_zone.h"
#include "backup/archive.h"
#include "base/hash.h"
#include "base/host_name.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "base/version.h"
#include "config/last_start.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::backup {
namespace {

constexpr std::string_view kEnding = ".backup";
constexpr std::size_t kUpgradesKept = 3;

std::string file_name(std::string_view prefix, WallTime now) {
  return fmt::format("{}{}{}", prefix, config::name_stamp(now), kEnding);
}

/// What ends the names of a server's files in `snapshots`. Other servers may share any folder but its default one.
std::string owner_suffix(const std::string& snapshots, const config::DataFolder& data) {
  if (snapshots == data.snapshot_folder()) return "";
  const std::string machine = linux::read_file("/etc/machine-id").value_or("");
  return fmt::format("-{}-{:08x}", host_name(), fnv1a_32(machine + data.data_dir));
}

void delete_snapshot(const SnapshotFile& file) {
  if (const Status removed = linux::remove_tree(file.path); !removed.ok())
    log::warning("An old snapshot could not be deleted", {{"error", removed}});
}

void prune(const std::vector<SnapshotFile>& files, std::size_t kept) {
  for (std::size_t i = kept; i < files.size(); ++i) delete_snapshot(files[i]);
}

/// Creates the folder, and deletes what interrupted snapshots have left in it. A recent file stays, because another
/// server may be writing it to a shared folder.
Status prepare_folder(const std::string& folder) {
  const auto abandoned_before = std::filesystem::file_time_type::clock::now() - std::chrono::hours(1);
  for (const std::string& name : linux::list_dir(folder)) {
    const auto has_prefix = [&](std::string_view prefix) { return name.starts_with(prefix); };
    if (!name.ends_with(fmt::format("{}{}", kEnding, kUnfinishedEnding)) ||
        std::ranges::none_of(std::array{kScheduled, kBeforeUpgrade, kBeforeDowngrade}, has_prefix))
      continue;
    const std::string path = fmt::format("{}/{}", folder, name);
    if (std::error_code error; std::filesystem::last_write_time(path, error) < abandoned_before && !error)
      delete_snapshot({path});
  }
  return linux::make_dirs(folder, 0700);
}

/// Keeps one snapshot for each of the last versions. The newest version keeps two, because a trial that is under way
/// refers to the one that `trireme upgrade` took.
void prune_upgrades(const std::string& folder) {
  std::map<std::string, int> counts;
  for (const SnapshotFile& file : list_snapshots(folder, kBeforeUpgrade)) {
    const int count = ++counts[file.info.state_version];
    if (counts.size() > kUpgradesKept || count > (counts.size() == 1 ? 2 : 1)) delete_snapshot(file);
  }
}

/// Whether this program comes before `last`, by its number or in the chain of upgrades that has led to `last`. The
/// first appearance counts, because earlier releases record a downgrade as an upgrade.
bool is_downgrade_from(const std::string& last, const std::string& folder) {
  if (is_earlier_release(kRelease, last)) return true;
  bool is_earlier = false;
  std::string version = last;
  for (const SnapshotFile& file : list_snapshots(folder, kBeforeUpgrade)) {
    if (file.info.program == version) version = file.info.state_version;
    if (version == config::program_version()) is_earlier = true;
    if (version == last) is_earlier = false;
  }
  return is_earlier;
}

Result<std::string> save_snapshot(std::string_view prefix, const config::DataFolder& folder, store::Snapshot& state,
                                  const Clock& clock) {
  TRY(prepare_folder(folder.snapshot_folder()));
  std::string path = folder.snapshot_folder() + "/" + file_name(prefix, clock.now());
  TRY(write_backup(path, state, folder, clock).status());
  return path;
}

}  // namespace

Result<std::string> digest_of(store::Snapshot& state) {
  uint64_t sum = 0;
  while (true) {
    TRY_ASSIGN(const std::vector<store::SnapshotEntry> entries, state.next());
    if (entries.empty()) return fmt::format("{:016x}", sum);
    for (const store::SnapshotEntry& entry : entries) {
      if (entry.ttl_seconds > 0 || entry.key.starts_with("/registry/leases/")) continue;
      sum = sum * 31 + fnv1a_64(fmt::format("{} {}", entry.mod_revision, entry.key));
    }
  }
}

std::vector<SnapshotFile> list_snapshots(const std::string& folder, std::string_view prefix) {
  std::vector<SnapshotFile> files;
  for (const std::string& name : linux::list_dir(folder)) {
    if (!name.starts_with(prefix) || !name.ends_with(kEnding)) continue;
    std::string path = fmt::format("{}/{}", folder, name);
    if (auto info = read_backup_info(path); info.ok()) files.push_back({std::move(path), *std::move(info)});
  }
  std::ranges::stable_sort(files, [](const auto& a, const auto& b) { return a.info.created > b.info.created; });
  return files;
}

std::vector<SnapshotFile> own_scheduled_snapshots(const std::string& folder, const config::DataFolder& data) {
  std::vector<SnapshotFile> files = list_snapshots(folder, kScheduled);
  const std::string suffix = owner_suffix(folder, data);
  if (suffix.empty()) return files;
  std::erase_if(files, [&](const SnapshotFile& file) {
    // Earlier releases wrote no suffix.
    const std::string& path = file.path;
    return path.ends_with(fmt::format("Z{}", kEnding)) ? file.info.host != host_name()
                                                       : !path.ends_with(fmt::format("{}{}", suffix, kEnding));
  });
  return files;
}

std::string SnapshotSchedule::own_file(std::string_view name) const {
  return fmt::format("{}/{}{}", options_.folder, name, owner_suffix(options_.folder, folder_));
}

SnapshotSchedule::SnapshotSchedule(SnapshotOptions options, config::DataFolder folder, OpenState open,
                                   std::shared_ptr<Clock> clock)
    : options_(std::move(options)),
      folder_(std::move(folder)),
      open_(std::move(open)),
      clock_(std::move(clock)),
      considered_(clock_->now()) {}

Result<std::unique_ptr<SnapshotSchedule>> SnapshotSchedule::create(SnapshotOptions options, config::DataFolder folder,
                                                                   OpenState open, std::shared_ptr<Clock> clock) {
  if (options.retention < 1) return Status::bad_request("flag --snapshot-retention: at least 1");
  std::unique_ptr<SnapshotSchedule> schedule(
      new SnapshotSchedule(std::move(options), std::move(folder), std::move(open), std::move(clock)));
  if (schedule->options_.schedule.empty()) return schedule;
  auto parsed = api::CronSchedule::parse(schedule->options_.schedule);
  if (!parsed.ok()) return parsed.status().with_context("flag --snapshot-schedule");
  schedule->schedule_ = *std::move(parsed);
  schedule->schedule_->set_zone(api::TimeZone::local());
  const std::vector<SnapshotFile> files = own_scheduled_snapshots(schedule->options_.folder, schedule->folder_);
  if (!files.empty()) schedule->considered_ = std::min(schedule->considered_, files.front().info.created.wall());
  return schedule;
}

Status SnapshotSchedule::tick() {
  const WallTime now = clock_->now();
  // A clock that was ahead and is right again must not stop the snapshots until it has caught up.
  considered_ = std::min(considered_, now);
  if (const auto wait = until_due(); wait && *wait <= Duration::zero()) {
    TRY(take().with_context("no snapshot could be taken"));
    considered_ = now;
  }
  return command_failure();
}

Status SnapshotSchedule::command_failure() const {
  const auto failure = linux::read_file(own_file(kCommandFailure));
  return failure.ok() ? Status::internal("the snapshot command failed: " + *failure) : Status();
}

std::optional<Duration> SnapshotSchedule::until_due() const {
  const std::optional<WallTime> due = schedule_ ? schedule_->next(considered_) : std::nullopt;
  return due ? std::optional(*due - clock_->now()) : std::nullopt;
}

Status SnapshotSchedule::take() {
  const std::string digest_file = own_file("last-state");
  TRY_ASSIGN(const auto before, open_());
  TRY_ASSIGN(const std::string digest, digest_of(*before));
  const std::vector<SnapshotFile> files = own_scheduled_snapshots(options_.folder, folder_);
  if (!files.empty() && linux::read_file(digest_file).value_or("") == digest) {
    if (linux::exists(own_file(kCommandFailure))) run_command(files.front().path);
    return {};
  }
  TRY(prepare_folder(options_.folder));
  TRY_ASSIGN(const auto state, open_());
  const std::string path = own_file(std::string(kScheduled) + config::name_stamp(clock_->now())).append(kEnding);
  TRY_ASSIGN(const BackupSummary summary, write_backup(path, *state, folder_, *clock_));
  TRY(linux::replace_file(digest_file, digest));
  log::info("Snapshot taken", {{"file", path}, {"objects", summary.entries}});
  prune(own_scheduled_snapshots(options_.folder, folder_), static_cast<std::size_t>(options_.retention));
  run_command(path);
  return {};
}

/// A command that still runs for the snapshot before is ended.
void SnapshotSchedule::run_command(const std::string& snapshot) {
  command_ = {};
  const std::string failure_file = own_file(kCommandFailure);
  if (options_.command.empty()) return static_cast<void>(linux::remove_tree(failure_file));
  command_ = named_thread("snapshot-cmd", [this, snapshot, failure_file](const std::stop_token& stop) {
    const Status status = linux::run_program({"/bin/sh", "-c", options_.command, "snapshot-command", snapshot},
                                             {.stop = stop, .quote_arguments = false})
                              .status();
    if (status.ok()) {
      log::info("The snapshot command succeeded", {{"file", snapshot}});
      static_cast<void>(linux::remove_tree(failure_file));
    } else {
      log::error("The snapshot command failed; it runs again at the next scheduled time",
                 {{"file", snapshot}, {"error", status}});
      static_cast<void>(linux::replace_file(failure_file, status.message()));
    }
    if (options_.on_command_end) options_.on_command_end();
  });
}

Result<std::string> save_upgrade_snapshot(const config::DataFolder& folder, store::Snapshot& state,
                                          const Clock& clock) {
  return save_snapshot(kBeforeUpgrade, folder, state, clock);
}

Status set_aside_failed_upgrade(const config::DataFolder& folder, const std::string& snapshot) {
  if (!linux::exists(snapshot)) return {};
  TRY_ASSIGN(const BackupInfo first, read_backup_info(snapshot));
  const std::string snapshots = folder.snapshot_folder();
  // `snapshot` is the oldest of the upgrade, so it is renamed last, and an interrupted call can be repeated.
  for (const SnapshotFile& file : list_snapshots(snapshots, kBeforeUpgrade)) {
    // The revision protects the snapshots of earlier upgrades after the clock was set back.
    if (file.info.created < first.created || file.info.revision < first.revision) continue;
    TRY(linux::move_durably(file.path,
                            fmt::format("{}/{}", snapshots, file_name(kFailedUpgrade, file.info.created.wall()))));
  }
  prune(list_snapshots(snapshots, kFailedUpgrade), kUpgradesKept);
  return {};
}

Status snapshot_before_upgrade(const config::DataFolder& folder, const OpenState& open_state, const Clock& clock) {
  const auto last = config::read_last_start(folder.last_start_file());
  if (last.ok() && last->program == config::program_version()) return {};
  if (!last.ok() && !last.status().is(Reason::kNotFound)) return last.status();
  const auto state = open_state();
  if (state.status().is(Reason::kNotFound)) return {};
  TRY(state.status());
  if (last.ok() && is_downgrade_from(last->program, folder.snapshot_folder())) {
    TRY_ASSIGN(const std::string path, save_snapshot(kBeforeDowngrade, folder, **state, clock));
    prune(list_snapshots(folder.snapshot_folder(), kBeforeDowngrade), 1);
    log::info("Data of a later version backed up before its first use", {{"version", last->program}, {"file", path}});
    return {};
  }
  TRY_ASSIGN(const std::string path, save_upgrade_snapshot(folder, **state, clock));
  prune_upgrades(folder.snapshot_folder());
  log::info("Data of another version backed up before its first use; `trireme rollback` returns to it",
            {{"version", last.ok() ? last->program : "older"}, {"file", path}});
  return {};
}

}  // namespace trireme::backup
