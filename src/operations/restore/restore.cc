#include "operations/restore/restore.h"

#include <fmt/format.h>

#include <charconv>
#include <map>
#include <utility>

#include "base/host_name.h"
#include "base/text.h"
#include "base/version.h"
#include "config/folder_marker.h"
#include "config/last_start.h"
#include "controlplane/etcd_roster.h"
#include "linux/file.h"
#include "node/dns.h"
#include "pki/key_set.h"
#include "pki/rotation.h"
#include "recovery/restored_copy.h"
#include "recovery/sole_member.h"
#include "recovery/stale_reports.h"

namespace trireme::operations {
namespace {

/// The --etcd-prefix of the store that a restore would write to.
std::string target_prefix(const config::DataFolder& data, const store::EtcdOptions& given) {
  return config::etcd_prefix_of(given.servers.empty() ? recovery::last_etcd(data)
                                                      : std::vector{"--etcd-prefix=" + given.prefix});
}

/// The settings of a server whose member has others beside it, or had before an interrupted restore.
std::optional<controlplane::ServerSettings> one_of_several(const config::DataFolder& data,
                                                           const store::EtcdOptions& given) {
  const controlplane::EtcdRoster roster = controlplane::read_roster(data).value_or({});
  if (!given.servers.empty() || recovery::last_etcd(data).empty() || roster.members.size() + roster.departed.size() < 2)
    return std::nullopt;
  auto server = recovery::last_settings(data);
  return server.ok() && server->store.runs_member ? std::optional(*std::move(server)) : std::nullopt;
}

bool uses_external_etcd(const config::DataFolder& data, const store::EtcdOptions& given) {
  return !given.servers.empty() ||
         (!recovery::last_etcd(data).empty() && !controlplane::EtcdMember::exists(data.etcd_folder()));
}

/// Whether this machine has made the backup, and has rotated a CA since. The backup's CA would lock the nodes out, and
/// make revoked credentials valid again.
Result<bool> has_rotated_since(const config::DataFolder& data, const std::string& file) {
  std::map<std::string, int64_t> ahead;  // By the names of the files with the generations.
  for (const pki::KeyKind& kind : pki::kKeyKinds) {
    if (kind.type != pki::KeyKind::Type::kAuthority || kind.name == pki::kEtcdAuthority) continue;
    const pki::KeySet present = pki::read_key_set(data.pki_folder(), kind);
    if (present.generation > 0 && !present.files.empty())
      ahead[fmt::format("generation-{}", kind.name)] = present.generation;
  }
  if (ahead.empty()) return false;
  const auto compare = [&](const std::string& name, std::string_view text) {
    int64_t generation = 0;
    std::from_chars(text.data(), text.data() + text.size(), generation);
    if (ahead.contains(name) && generation >= ahead[name]) ahead.erase(name);
    return Status();
  };
  TRY_ASSIGN(const backup::BackupSummary backup, backup::read_backup(file, {.certificate = compare}));
  return !ahead.empty() && backup.info.host == host_name();
}

/// A later release may have stored fields that this one would drop.
Status check_not_of_later_release(const std::string& file) {
  TRY_ASSIGN(const backup::BackupInfo info, backup::read_backup_info(file));
  if (!is_earlier_release(kRelease, info.state_version)) return {};
  return Status::bad_request(
      fmt::format("{} has the state of Trireme {}, which is newer than this {}: restore it with that release", file,
                  split(info.state_version, ' ').front(), kRelease));
}

/// Nothing in a dry run, which also works beside a running server.
Result<std::optional<process::InstanceLock>> lock_for_restore(const Runner& runner) {
  if (runner.dry_run) return std::optional<process::InstanceLock>();
  TRY(config::claim_data_folder(runner.host.data.data_dir));
  TRY_ASSIGN(process::InstanceLock lock, recovery::lock_stopped(runner.host.data));
  return std::optional(std::move(lock));
}

/// The volumes are unpacked before any other step, and replaced after all of them.
void add_volume_steps(const host::Host& host, const std::string& file, RestoreResult& result, Plan& plan) {
  if (result.volumes.empty()) return;
  plan.steps.insert(plan.steps.begin(),
                    {"unpack the volumes", [&] { return backup::unpack_volumes(file, result.volumes, host.data); },
                     [&] { return backup::discard_unpacked_volumes(host.data); }});
  plan.steps.push_back({"replace the volumes", [&]() -> Status {
                          TRY_ASSIGN(result.old_volumes, backup::replace_volumes(host.data, *host.clock));
                          return {};
                        }});
}

Status verify_volumes(const config::DataFolder& data, const std::vector<backup::SavedVolume>& volumes) {
  for (const backup::SavedVolume& volume : volumes) {
    const std::string path = fmt::format("{}/{}", data.local_path_folder(), volume.name);
    if (!volume.has_changed && !linux::exists(path)) return Status::internal(path + " is missing after the restore");
  }
  return {};
}

Result<std::string> summarize_restore(const config::DataFolder& data, const RestoreRequest& request,
                                      const RestoreResult& result) {
  TRY_ASSIGN(const backup::BackupSummary backup, backup::read_backup(request.file));
  const int64_t dropped = result.keys.dropped;
  std::string text = fmt::format(
      "Would restore {} objects as of {} into {}, and {}\n", backup.entries - dropped, backup.info.created.to_string(),
      !request.etcd.servers.empty() || !recovery::last_etcd(data).empty() ? "etcd" : data.data_dir,
      result.has_other_servers    ? "make the other servers join this one"
      : result.keeps_rotated_keys ? "keep the keys, because a CA was rotated since"
                                  : "the certificates of " + request.file);
  if (dropped > 0) text += fmt::format("Would leave out {} objects that no key decrypts\n", dropped);
  return text + request.more.summary;
}

}  // namespace

Result<RestoreResult> restore(const Runner& runner, const RestoreRequest& request) {
  const config::DataFolder& data = runner.host.data;
  RestoreResult result;
  if (!request.takes_later_release) TRY(check_not_of_later_release(request.file));
  if (request.with_volumes) {
    TRY_ASSIGN(result.volumes, backup::check_volumes(request.file, data));
  }
  // A backup that can't be read or decrypted must not leave an empty data folder behind.
  TRY_ASSIGN(result.keys,
             recovery::check_backup_keys(request.file, data, request.keys, target_prefix(data, request.etcd)));
  TRY_ASSIGN(const auto lock, lock_for_restore(runner));
  const std::optional<controlplane::ServerSettings> server = one_of_several(data, request.etcd);
  result.has_other_servers = server.has_value();
  if (server) TRY(recovery::check_others_are_stopped(*server));
  if (!server) {
    TRY_ASSIGN(result.keeps_rotated_keys, has_rotated_since(data, request.file));
  }
  recovery::Origin origin;
  if (request.looks_for_original && !runner.dry_run) {
    TRY_ASSIGN(origin, recovery::read_origin(request.file, result.keys));
  }
  // Servers that share an etcd start in any order, so only the restore can tell them from an original.
  if (server || uses_external_etcd(data, request.etcd)) TRY(recovery::check_is_stopped(std::exchange(origin, {})));

  recovery::EtcdState etcd;
  backup::Restoration restoration(request.file, data, *runner.host.clock,
                                  recovery::without_stale_reports(result.keys.filter));
  const auto prepare = [&]() -> Status {
    TRY_ASSIGN(etcd, recovery::state_in_etcd(data, request.etcd, /*stopped=*/true));
    result.in_etcd = etcd.store != nullptr;
    return restoration.prepare(
        {etcd.store.get(), etcd.flags,
         server || result.keeps_rotated_keys ? backup::Keys::kOfThisMachine : backup::Keys::kOfBackup});
  };
  const auto commit = [&]() -> Status {
    if (request.before_commit) TRY(request.before_commit());
    backup::AfterRestore after = request.after;
    // The other servers of a shared etcd return by themselves; for those, `origin` is empty.
    after.retires_servers = !origin.urls.empty() && !request.rehearse;
    TRY(backup::write_after_restore(data, after));
    TRY(recovery::record_origin(data, origin));
    if (request.rehearse) TRY(linux::replace_file(recovery::rehearsal_mark(data), "it was restored with --rehearse\n"));
    TRY(restoration.commit());
    return request.rehearse ? Status() : linux::remove_tree(recovery::rehearsal_mark(data));
  };
  Plan plan{.command = request.more.command, .verify = [&]() -> Status {
              TRY_ASSIGN(result.state, restoration.verify());
              return verify_volumes(data, result.volumes);
            }};
  if (server)
    plan.steps.push_back(
        {"make this server the only member of etcd", [&] { return recovery::become_sole_member(*server); }});
  plan.steps.push_back(
      {"prepare the new state beside the present one", prepare, [&] { return restoration.discard(); }});
  plan.steps.push_back({"replace the state", commit});
  plan.steps.insert(plan.steps.end(), request.more.steps.begin(), request.more.steps.end());
  add_volume_steps(runner.host, request.file, result, plan);
  if (runner.dry_run) {
    TRY_ASSIGN(plan.summary, summarize_restore(data, request, result));
  }
  TRY(runner.run(std::move(plan)));
  return result;
}

Result<RestoreResult> restore_volumes(const Runner& runner, const std::string& file) {
  RestoreResult result;
  TRY_ASSIGN(result.volumes, backup::check_volumes(file, runner.host.data));
  TRY_ASSIGN(const auto lock, lock_for_restore(runner));
  Plan plan{.command = "trireme restore", .verify = [&] { return verify_volumes(runner.host.data, result.volumes); }};
  add_volume_steps(runner.host, file, result, plan);
  TRY(runner.run(std::move(plan)));
  return result;
}

Result<RestoreResult> roll_back(const Runner& runner, const std::string& snapshot, const recovery::KeyOptions& keys) {
  // The older program may not know the DNS fallback, which would then answer pods with the newer state's names.
  const Step end_dns{"end the DNS fallback", [&] { return node::remove_node_dns(runner.host.data.dns_folder()); }};
  return restore(runner, {.file = snapshot,
                          .keys = keys,
                          .takes_later_release = true,
                          .more = {.command = "trireme rollback", .steps = {end_dns}}});
}

}  // namespace trireme::operations
