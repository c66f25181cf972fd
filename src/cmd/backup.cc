#include "backup/backup.h"

#include <fmt/format.h>

#include <filesystem>

#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "config/last_start.h"
#include "controlplane/open_store.h"
#include "host/host.h"
#include "process/instance_lock.h"
#include "recovery/cluster_state.h"

namespace trireme::cmd {
namespace {

Status write_volumes_of_node(const config::DataFolder& options, const std::string& file) {
  TRY_ASSIGN(const auto archive, backup::ArchiveWriter::create(file));
  TRY_ASSIGN(const auto volumes, backup::add_volumes(*archive, options));
  TRY(archive->finish());
  fmt::print("Backed up this node's volumes to {}; the cluster's state is on its servers\n", file);
  print_volumes(volumes);
  return {};
}

Status write_backup_file(const config::DataFolder& options, const std::vector<std::string>& arguments,
                         const store::EtcdOptions& given, bool with_volumes) {
  if (arguments.size() != 1) return Status::bad_request("name one file for the backup: trireme backup FILE");
  if (with_volumes && host::Host{options}.is_node()) return write_volumes_of_node(options, arguments.front());
  // The cluster's own etcd runs only with its control plane; the lock tells.
  const bool own = controlplane::EtcdMember::exists(options.etcd_folder());
  const auto lock = own ? process::InstanceLock::take(options.data_dir)
                        : Result<process::InstanceLock>(Status::not_found("not needed"));
  recovery::EtcdState etcd;
  std::unique_ptr<store::Snapshot> state;
  if (given.servers.empty()) {
    TRY_ASSIGN(state, recovery::survivors_snapshot(options));
  }
  if (state) {
    fmt::print(
        stderr,
        "Warning: etcd has no quorum, so this is the state of this server's member. Another may have later writes\n");
  } else {
    TRY_ASSIGN(etcd, recovery::state_in_etcd(options, given, lock.ok()));
    TRY_ASSIGN(state, recovery::state_snapshot(options, etcd.store.get()));
  }
  const auto clock = real_clock();
  std::vector<backup::SavedVolume> volumes;
  const auto add_volumes = [&](backup::ArchiveWriter& archive) -> Status {
    if (!with_volumes) return {};
    TRY_ASSIGN(volumes, backup::add_volumes(archive, options));
    return {};
  };
  TRY_ASSIGN(const backup::BackupSummary summary,
             backup::write_backup(arguments.front(), *state, options, *clock, config::etcd_prefix_of(etcd.flags),
                                  add_volumes));
  std::error_code ignored;
  fmt::print("Backed up {} objects at revision {} to {} ({:.2f} MB)\n", summary.entries, summary.info.revision,
             arguments.front(), static_cast<double>(std::filesystem::file_size(arguments.front(), ignored)) / 1e6);
  if (with_volumes) print_volumes(volumes);
  if (const std::string& config = summary.info.encryption_config; summary.encrypted > 0 || !config.empty()) {
    fmt::print(
        "The encryption key is not in the backup, and `trireme restore` needs it: keep a copy of {} apart from the "
        "backups\n",
        config.empty() ? "the file --encryption-provider-config" : config);
  }
  return {};
}

}  // namespace

int backup_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme backup FILE [--volumes] [--data-dir DIR]\n\n"
      "Writes the cluster's state, certificates, keys and settings into one file, also while the cluster runs. "
      "`trireme restore FILE` makes a cluster of it. The file holds the cluster's keys: keep it secret. "
      "It does not hold the key of encrypted objects (--encryption-provider-config): keep that apart.");
  bool with_volumes = false;
  flags.add("volumes", &with_volumes, "include this machine's local-path volumes, and say how consistent each is");
  store::EtcdOptions etcd = recovery::no_etcd();
  controlplane::add_etcd_flags(flags, etcd);
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return write_backup_file(data, arguments, etcd, with_volumes);
  });
}

}  // namespace trireme::cmd
