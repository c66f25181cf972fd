#include "backup/restore.h"

#include <fmt/format.h>

#include <filesystem>

#include "backup/snapshots.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "controlplane/open_store.h"
#include "host/host.h"
#include "linux/file.h"
#include "recovery/cluster_state.h"
#include "recovery/restored_copy.h"

namespace trireme::cmd {
namespace {

struct RestoreMode {
  bool dry_run = false;
  bool with_volumes = false;
  bool rehearse = false;
};

/// Somebody who needs a backup and has none in mind is told what there is.
Status name_a_backup(const std::string& folder) {
  std::string text = "name one backup: trireme restore FILE";
  for (const std::string_view prefix :
       {backup::kScheduled, backup::kBeforeUpgrade, backup::kBeforeDowngrade, backup::kFailedUpgrade}) {
    for (const backup::SnapshotFile& each : backup::list_snapshots(folder, prefix)) text += "\n  " + each.path;
  }
  return Status::bad_request(text);
}

Status restore_objects(const config::DataFolder& options, const std::string& file, const store::EtcdOptions& given,
                       const recovery::KeyOptions& keys, RestoreMode mode) {
  if (host::Host{options}.is_node()) {
    if (mode.with_volumes) return {};
    return Status::bad_request(
        fmt::format("{} belongs to a node of a cluster that runs elsewhere: `trireme reset` "
                    "removes it, then a control plane can be restored here",
                    options.data_dir));
  }
  if (mode.dry_run) return recovery::describe_restore(options, file, given, keys);
  TRY_ASSIGN(const recovery::RestoredState state, recovery::restore_state(options, file, given, keys, mode.rehearse));
  if (!mode.rehearse) TRY(linux::remove_tree(recovery::rehearsal_mark(options)));
  const backup::Restored& restored = state.restored;
  fmt::print("Restored {} objects as of {} into {}\n", restored.summary.entries,
             restored.summary.info.created.to_string(), state.in_etcd ? "etcd" : options.data_dir);
  if (!restored.old_state.empty()) {
    fmt::print("What was there before is in {}: delete it when you no longer need it\n", restored.old_state);
  }
  if (state.has_other_servers) {
    fmt::print(
        "The servers keep their keys. Start this one first; the others then set their data aside, and join it.\n");
  } else {
    print_settings(restored, state.in_etcd);
  }
  print_keys(restored, state.keys);
  if (restored.summary.has_volumes && !mode.with_volumes)
    fmt::print("The backup also has volumes, which --volumes restores\n");
  if (mode.rehearse)
    fmt::print("This is a rehearsal: a server in {} only serves the API, and runs no pods\n", options.data_dir);
  return {};
}

Status restore_file(const config::DataFolder& options, const std::vector<std::string>& arguments,
                    const store::EtcdOptions& given, const recovery::KeyOptions& keys, RestoreMode mode) {
  if (arguments.size() != 1) return name_a_backup(options.snapshot_folder());
  if (mode.rehearse) {
    if (!given.servers.empty())
      return Status::bad_request("flag --rehearse restores into a file: leave out --etcd-servers");
    TRY(recovery::check_may_rehearse(options));
  }
  const std::string file = std::filesystem::absolute(arguments.front()).lexically_normal().string();
  if (!mode.with_volumes) return restore_objects(options, file, given, keys, mode);
  TRY_ASSIGN(const auto volumes, backup::check_volumes(file, options));
  TRY(restore_objects(options, file, given, keys, mode));
  print_volumes(volumes);
  if (mode.dry_run) return {};
  TRY_ASSIGN(const auto lock, recovery::lock_stopped(options));
  TRY_ASSIGN(const std::string old, backup::restore_volumes(file, volumes, options, *real_clock()));
  if (!old.empty()) fmt::print("The volumes that these replace are in {}: delete it when you no longer need it\n", old);
  return {};
}

}  // namespace

int restore_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme restore FILE [--volumes] [--data-dir DIR]\n\n"
      "Makes the control plane of this machine what it was when `trireme backup` wrote FILE. Stop the server first. "
      "The file is checked before anything changes, and the old state is kept in a folder of its own. "
      "Encrypted objects need their key, which is not in the file.");
  RestoreMode mode;
  add_dry_run_flag(flags, mode.dry_run);
  flags.add("rehearse", &mode.rehearse,
            "for a drill: the restored server only serves its API, and runs no node, controllers or snapshots");
  flags.add("volumes", &mode.with_volumes, "also replace this machine's local-path volumes by those of the backup");
  recovery::KeyOptions keys;
  recovery::add_key_flags(flags, keys);
  store::EtcdOptions etcd = recovery::no_etcd();
  controlplane::add_etcd_flags(flags, etcd);
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return restore_file(data, arguments, etcd, keys, mode);
  });
}

}  // namespace trireme::cmd
