#include "operations/restore/restore.h"

#include <fmt/format.h>

#include <filesystem>

#include "backup/snapshots.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "config/installed_folder.h"
#include "controlplane/open_store.h"
#include "linux/file.h"
#include "offsite/secret.h"
#include "operations/restore/from_offsite.h"
#include "recovery/restored_copy.h"

namespace trireme::cmd {
namespace {

/// Somebody who needs a backup and has none in mind is told what there is.
Status name_a_backup(const std::string& folder) {
  std::string text = "name one backup: trireme restore FILE";
  for (const std::string_view prefix :
       {backup::kScheduled, backup::kBeforeUpgrade, backup::kBeforeDowngrade, backup::kFailedUpgrade}) {
    for (const backup::SnapshotFile& each : backup::list_snapshots(folder, prefix)) text += "\n  " + each.path;
  }
  return Status::bad_request(text);
}

void print_restored(const config::DataFolder& data, const operations::RestoreRequest& request,
                    const operations::RestoreResult& result, const backup::Restored& restored) {
  fmt::print("Restored {} objects as of {} into {}\n", restored.summary.entries,
             restored.summary.info.created.to_string(), result.in_etcd ? "etcd" : data.data_dir);
  if (!restored.old_state.empty()) {
    fmt::print("What was there before is in {}: delete it when you no longer need it\n", restored.old_state);
  }
  if (result.has_other_servers) {
    fmt::print(
        "The servers keep their keys. Start this one first; the others then set their data aside, and join it.\n");
  } else {
    print_settings(data, restored, result.in_etcd);
  }
  print_keys(restored, result);
  if (restored.summary.has_volumes && !request.with_volumes)
    fmt::print("The backup also has volumes, which --volumes restores\n");
  if (request.rehearse)
    fmt::print("This is a rehearsal: a server in {} only serves the API, and runs no pods\n", data.data_dir);
}

/// The flags for an address in place of a file.
struct OffsiteSource {
  offsite::Settings settings;
  std::string before;
};

Status restore_address(const operations::Runner& runner, const OffsiteSource& source,
                       const operations::RestoreRequest& request) {
  if (request.with_volumes)
    return Status::bad_request("flag --volumes goes with a file; `trireme offsite restore` takes single volumes");
  TRY_ASSIGN(const offsite::Choice choice, parse_choice("", source.before));
  TRY_ASSIGN(const operations::OffsiteRestore result,
             operations::restore_from_offsite(runner, source.settings, choice, request));
  if (!result.restore.state) return {};
  print_restored(runner.host.data, request, result.restore, *result.restore.state);
  for (const std::string& file : result.placed_files) fmt::print("Wrote {}\n", file);
  if (!result.added_settings.empty()) fmt::print("Added to {}:\n{}", config::kSettingsFile, result.added_settings);
  if (request.rehearse) return {};
  fmt::print(
      "Start the server{}. Each node that joins under its former name then gets its volumes back; for another name, "
      "run "
      "`trireme offsite restore-node OLD --to NEW`\n",
      config::is_installed_folder(runner.host.data) ? " with `trireme install`"
                                                    : " with --backup-to and its earlier settings");
  return {};
}

Status restore_file(const operations::Runner& runner, const std::vector<std::string>& arguments,
                    operations::RestoreRequest request, OffsiteSource source, bool only_volumes) {
  const config::DataFolder& data = runner.host.data;
  if (arguments.size() != 1) return name_a_backup(data.snapshot_folder());
  if (request.rehearse) {
    if (!request.etcd.servers.empty())
      return Status::bad_request("flag --rehearse restores into a file: leave out --etcd-servers");
    TRY(recovery::check_may_rehearse(data));
  }
  request.with_volumes = request.with_volumes || only_volumes;
  if (runner.host.is_node() && !request.with_volumes) {
    return Status::bad_request(
        fmt::format("{} belongs to a node of a cluster that runs elsewhere: after `trireme detach`, "
                    "a control plane can be restored here",
                    data.data_dir));
  }
  if (const std::string& name = arguments.front();
      offsite::is_remote_address(name) || linux::exists(name + "/state/config")) {
    source.settings.address = offsite::is_remote_address(name) ? name : std::filesystem::absolute(name).string();
    return restore_address(runner, source, request);
  }
  if (!source.before.empty()) return Status::bad_request("flag --before goes with an address");
  request.file = std::filesystem::absolute(arguments.front()).lexically_normal().string();
  only_volumes =
      only_volumes || runner.host.is_node() || (request.with_volumes && backup::has_only_volumes(request.file));
  TRY_ASSIGN(const operations::RestoreResult result,
             only_volumes ? operations::restore_volumes(runner, request.file) : operations::restore(runner, request));
  if (result.state) print_restored(data, request, result, *result.state);
  if (request.with_volumes) print_volumes(result.volumes);
  if (!result.old_volumes.empty())
    fmt::print("The volumes that these replace are in {}: delete it when you no longer need it\n", result.old_volumes);
  return {};
}

}  // namespace

int restore_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme restore FILE [--volumes] [--data-dir DIR]\n"
      "       trireme restore ADDRESS [--before TIME]\n\n"
      "Makes the control plane of this machine what it was when `trireme backup` wrote FILE. Stop the server first. "
      "The file is checked before anything changes, and the old state is kept in a folder of its own. "
      "Encrypted objects need their key, which is not in the file. With the ADDRESS of backup-to, it takes the state "
      "and the "
      "key from there, and the nodes then restore their volumes.");
  operations::RestoreRequest request;
  bool dry_run = false;
  add_dry_run_flag(flags, dry_run);
  flags.add("rehearse", &request.rehearse,
            "for a drill: the restored server only serves its API, and runs no node, controllers or snapshots");
  flags.add("volumes", &request.with_volumes, "also replace this machine's local-path volumes by those of the backup");
  bool only_volumes = false;
  flags.add("only-volumes", &only_volumes, "replace the volumes, and leave the state as it is");
  OffsiteSource source;
  flags.add("backup-secret-file", &source.settings.secret_file,
            "with an address: has RESTIC_PASSWORD and the storage's credentials");
  flags.add("backup-idle-timeout", &source.settings.idle_timeout,
            "with an address: time after which a silent storage fails the command");
  flags.add("before", &source.before,
            "with an address: take the newest copies up to this time, such as 2027-01-03T12:00:00Z");
  recovery::add_key_flags(flags, request.keys);
  controlplane::add_etcd_flags(flags, request.etcd);
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return restore_file({{data}, dry_run}, arguments, request, source, only_volumes);
  });
}

}  // namespace trireme::cmd
