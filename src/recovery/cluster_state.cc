#include "recovery/cluster_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "config/last_start.h"
#include "controlplane/etcd_roster.h"
#include "controlplane/open_store.h"
#include "host/host.h"
#include "linux/file.h"
#include "recovery/store_move.h"
#include "settings/resolve.h"
#include "store/etcd/database_file.h"
#include "store/sqlite_snapshot.h"

namespace trireme::recovery {
namespace {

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

Status commit_database(const controlplane::EtcdMemberOptions& member) {
  TRY_ASSIGN(const net::TlsClientOptions tls, controlplane::etcd_client_tls(member.files));
  TRY_ASSIGN(auto own, controlplane::EtcdMembers::connect({member.client_url()}, tls));
  return own.commit_database();
}

}  // namespace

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

Result<EtcdState> start_own_etcd(const config::DataFolder& data, std::optional<store::Revision> after) {
  TRY_ASSIGN(const controlplane::ServerSettings server, last_settings(data));
  const auto clock = real_clock();
  TRY(controlplane::ensure_etcd_certificates(server.machine, *clock));
  controlplane::EtcdMemberOptions member = server.store.member;
  member.join.clear();
  // The members of an earlier etcd must not be taken for those of a new one.
  if (!controlplane::EtcdMember::exists(member.folder)) TRY(linux::remove_tree(data.etcd_roster_file()));
  const controlplane::EtcdFiles& files = member.files;
  TRY_ASSIGN(auto started, controlplane::EtcdMember::start(member, clock));
  if (after) TRY(raise_revisions(member, *after, /*gap=*/0));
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

Status raise_revisions(const controlplane::EtcdMemberOptions& member, store::Revision at_least, store::Revision gap) {
  const controlplane::EtcdFiles& files = member.files;
  return store::raise_etcd_revisions({{member.client_url()}, files.authority, files.certificate, files.key}, at_least,
                                     gap);
}

Result<std::unique_ptr<store::Snapshot>> survivors_snapshot(const config::DataFolder& data) {
  using Found = std::unique_ptr<store::Snapshot>;
  if (!controlplane::EtcdMember::exists(data.etcd_folder())) return Found();
  const size_t members = controlplane::read_roster(data).value_or({}).members.size();
  if (members < 2) return Found();
  TRY_ASSIGN(const controlplane::ServerSettings server, last_settings(data));
  const auto survey = controlplane::survey_roster(data, server.store.member.files);
  const auto others = std::ranges::count_if(survey.members, [&](const controlplane::MemberHealth& member) {
    return member.answers && !server.store.member.is_own(member.peer);
  });
  if (survey.quorum || 2 * static_cast<size_t>(others + 1) > members) return Found();
  // The database of a running member is up to ten seconds behind its log.
  const bool is_running = std::ranges::any_of(survey.members, [&](const controlplane::MemberHealth& member) {
    return member.answers && server.store.member.is_own(member.peer);
  });
  if (const Status committed = is_running ? commit_database(server.store.member) : Status(); !committed.ok())
    log::warning("The last ten seconds of writes may be missing", {{"error", committed}});
  TRY_ASSIGN(store::StoredState state, store::read_etcd_file(data.etcd_folder() + "/data/member/snap/db"));
  return store::snapshot_of(std::move(state));
}

Result<std::unique_ptr<store::Snapshot>> state_snapshot(const config::DataFolder& data, store::Store* etcd) {
  if (etcd != nullptr) return store::snapshot_of(*etcd);
  TRY(check_control_plane(data));
  return store::sqlite_snapshot(data.database_file());
}

Status check_embedded(const config::DataFolder& data) {
  if (last_etcd(data).empty()) return check_control_plane(data);
  return Status::bad_request(
      "the cluster's state is in etcd, which keeps no old versions for this: restore a backup into another --data-dir, "
      "and copy from there");
}

}  // namespace trireme::recovery
