#include "recovery/cluster_state.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "config/folder_marker.h"
#include "config/last_start.h"
#include "controlplane/open_store.h"
#include "host/host.h"
#include "linux/file.h"
#include "recovery/restored_copy.h"
#include "recovery/sole_member.h"
#include "recovery/store_move.h"
#include "settings/resolve.h"
#include "store/sqlite_snapshot.h"

namespace trireme::recovery {
namespace {

/// The settings with which the control plane was started last, as far as they are those of `trireme server`.
Result<controlplane::ServerSettings> last_settings(const config::DataFolder& data) {
  settings::Input input(settings::Role::kServer, "");
  const auto start = config::read_last_start(data.last_start_file());
  if (start.ok() && start->command.size() > 2) {
    const auto parsed = input.read_named_files({start->command.begin() + 2, start->command.end()});
    if (!parsed.ok()) log::warning("Not all options of the last start are understood", {{"error", parsed.status()}});
  }
  TRY(input.flags().set("data-dir", {data.data_dir}));
  // The member needs only a few settings, so errors in others do not matter.
  settings::Resolved resolved = settings::resolve_here(input);
  if (!resolved.settings.server) return Status::bad_request(data.data_dir + " belongs to a node, not to a server");
  return *std::move(resolved.settings.server);
}

Result<EtcdState> open_by_flags(std::vector<std::string> words) {
  EtcdState state;
  store::EtcdOptions options = no_etcd();
  FlagSet flags("");
  controlplane::add_etcd_flags(flags, options);
  TRY(flags.parse(words).status());
  options.compaction_interval = Duration::zero();
  TRY_ASSIGN(state.store, controlplane::open_etcd(std::move(options), real_clock()));
  state.flags = std::move(words);
  return state;
}

/// The --etcd-prefix of the store that a restore would write to.
std::string target_prefix(const config::DataFolder& data, const store::EtcdOptions& given) {
  return config::etcd_prefix_of(given.servers.empty() ? last_etcd(data) : std::vector{"--etcd-prefix=" + given.prefix});
}

/// The settings of a server whose member has others beside it, or had before an interrupted restore.
std::optional<controlplane::ServerSettings> one_of_several(const config::DataFolder& data,
                                                           const store::EtcdOptions& given) {
  const controlplane::EtcdRoster roster = controlplane::read_roster(data).value_or({});
  if (!given.servers.empty() || last_etcd(data).empty() || roster.members.size() + roster.departed.size() < 2)
    return std::nullopt;
  auto server = last_settings(data);
  return server.ok() && server->store.runs_member ? std::optional(*std::move(server)) : std::nullopt;
}

bool uses_external_etcd(const config::DataFolder& data, const store::EtcdOptions& given) {
  return !given.servers.empty() || (!last_etcd(data).empty() && !controlplane::EtcdMember::exists(data.etcd_folder()));
}

}  // namespace

std::vector<std::string> last_etcd(const config::DataFolder& folder) {
  auto start = config::read_last_start(folder.last_start_file());
  return start.ok() ? std::move(start->etcd) : std::vector<std::string>();
}

Status check_control_plane(const config::DataFolder& options) {
  if (linux::exists(options.database_file())) return {};
  if (host::Host{options}.is_node()) {
    return Status::not_found(fmt::format(
        "{} belongs to a node that has joined a cluster: the cluster's state is on its server", options.data_dir));
  }
  return Status::not_found(
      fmt::format("there is no control plane's data in {}: --data-dir names its folder", options.data_dir));
}

Result<process::InstanceLock> lock_stopped(const config::DataFolder& data) {
  TRY(linux::make_dirs(data.data_dir, 0700));
  auto lock = process::InstanceLock::take(data.data_dir);
  if (!lock.ok()) return Status::unavailable(lock.status().message() + ": stop it first");
  TRY(settle_move(data).status());
  return lock;
}

Result<EtcdState> start_own_etcd(const config::DataFolder& data) {
  TRY_ASSIGN(const controlplane::ServerSettings server, last_settings(data));
  const auto clock = real_clock();
  TRY(controlplane::ensure_etcd_certificates(server.machine, *clock));
  controlplane::EtcdMemberOptions member = server.store.member;
  member.join.clear();
  // The members of an earlier etcd must not be taken for those of a new one.
  if (!controlplane::EtcdMember::exists(member.folder)) TRY(linux::remove_tree(data.etcd_roster_file()));
  const controlplane::EtcdFiles& files = member.files;
  TRY_ASSIGN(auto started, controlplane::EtcdMember::start(member, clock));
  TRY_ASSIGN(EtcdState state,
             open_by_flags({"--etcd-servers=" + member.client_url(), "--etcd-cafile=" + files.authority,
                            "--etcd-certfile=" + files.certificate, "--etcd-keyfile=" + files.key}));
  state.member = std::move(started);
  return state;
}

Result<EtcdState> state_in_etcd(const config::DataFolder& data, const store::EtcdOptions& given, bool stopped) {
  if (!given.servers.empty()) {
    return open_by_flags({fmt::format("--etcd-servers={}", join_texts(given.servers, ",")),
                          "--etcd-cafile=" + given.ca_file, "--etcd-certfile=" + given.certificate_file,
                          "--etcd-keyfile=" + given.key_file, "--etcd-prefix=" + given.prefix});
  }
  if (stopped && controlplane::EtcdMember::exists(data.etcd_folder())) return start_own_etcd(data);
  std::vector<std::string> flags = last_etcd(data);
  return flags.empty() ? EtcdState() : open_by_flags(std::move(flags));
}

Result<std::unique_ptr<store::Snapshot>> state_snapshot(const config::DataFolder& data, store::Store* etcd) {
  if (etcd != nullptr) return store::snapshot_of(*etcd);
  TRY(check_control_plane(data));
  return store::sqlite_snapshot(data.database_file());
}

Result<RestoredState> restore_state(const config::DataFolder& data, const std::string& file,
                                    const store::EtcdOptions& given, const KeyOptions& keys, bool rehearse) {
  // A backup that can't be read or decrypted must not leave an empty data folder behind.
  TRY_ASSIGN(CheckedKeys checked, check_backup_keys(file, data, keys, target_prefix(data, given)));
  TRY(config::claim_data_folder(data.data_dir));
  TRY_ASSIGN(const auto lock, lock_stopped(data));
  const std::optional<controlplane::ServerSettings> server = one_of_several(data, given);
  TRY_ASSIGN(const Origin origin, read_origin(file, checked));
  // Servers that share an etcd start in any order, so only the restore can tell them from an original.
  const bool is_shared = server || uses_external_etcd(data, given);
  if (server) TRY(check_others_are_stopped(*server));
  if (is_shared) TRY(check_is_stopped(origin));
  if (server) TRY(become_sole_member(*server, ""));
  TRY(record_origin(data, is_shared ? Origin() : origin));
  if (rehearse) TRY(linux::replace_file(rehearsal_mark(data), "it was restored with --rehearse\n"));
  TRY_ASSIGN(const EtcdState etcd, state_in_etcd(data, given, /*stopped=*/true));
  const backup::Keys source = server ? backup::Keys::kOfThisMachine : backup::Keys::kOfBackup;
  const auto clock = real_clock();
  TRY_ASSIGN(backup::Restored restored,
             etcd.store ? backup::restore_into(*etcd.store, etcd.flags, file, data, *clock, checked.filter, source)
                        : backup::restore(file, data, *clock, checked.filter));
  return RestoredState{std::move(restored), std::move(checked), etcd.store != nullptr, server.has_value()};
}

Status describe_restore(const config::DataFolder& data, const std::string& file, const store::EtcdOptions& given,
                        const KeyOptions& keys) {
  TRY_ASSIGN(const CheckedKeys checked, check_backup_keys(file, data, keys, target_prefix(data, given)));
  TRY_ASSIGN(const backup::BackupSummary summary, backup::read_backup(file));
  const bool in_etcd = !given.servers.empty() || !last_etcd(data).empty();
  const std::optional<controlplane::ServerSettings> server = one_of_several(data, given);
  if (server) TRY(check_others_are_stopped(*server));
  fmt::print("Would restore {} objects as of {} into {}, and {}\n", summary.entries - checked.dropped,
             summary.info.created.to_string(), in_etcd ? "etcd" : data.data_dir,
             server ? "make the other servers join this one" : "the certificates of " + file);
  if (checked.dropped > 0) fmt::print("Would leave out {} objects that no key decrypts\n", checked.dropped);
  return {};
}

Status check_embedded(const config::DataFolder& data) {
  if (last_etcd(data).empty()) return check_control_plane(data);
  return Status::bad_request(
      "the cluster's state is in etcd, which keeps no old versions for this: restore a backup into another --data-dir, "
      "and copy from there");
}

}  // namespace trireme::recovery
