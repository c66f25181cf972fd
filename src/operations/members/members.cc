#include "operations/members/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "client/client.h"
#include "controlplane/etcd_member.h"
#include "controlplane/etcd_members.h"
#include "controlplane/etcd_roster.h"
#include "controlplane/routes.h"
#include "join/cluster_info.h"
#include "linux/file.h"
#include "pki/credentials.h"
#include "process/connect.h"
#include "process/table.h"
#include "recovery/cluster_state.h"
#include "recovery/server_twin.h"
#include "recovery/sole_member.h"

namespace trireme::operations {
namespace {

using controlplane::EtcdSurvey;
using controlplane::MemberHealth;

Result<EtcdSurvey::Findings> survey_members(const controlplane::ServerSettings& server) {
  if (!server.store.is_own_etcd || !server.store.etcd) {
    return Status::not_found(
        fmt::format("the server of {} has no etcd of the cluster's own; `trireme store migrate "
                    "--to=etcd` makes one",
                    server.machine.data_dir));
  }
  TRY(controlplane::etcd_client_tls(server.store.member.files).status());
  return controlplane::survey_roster(server.machine, server.store.member.files, server.store.etcd->servers);
}

Status no_quorum() {
  return Status::unavailable(
      "etcd has no quorum: start more than half of the servers. If they are lost, stop one that is "
      "left and run `trireme server recover` there");
}

/// This machine's member of etcd, and a client of the others, because a member that leaves may stop before it answers.
struct Member {
  std::string id;
  size_t others = 0;
  controlplane::EtcdMembers staying;
};

/// Nothing if the machine has no member. Conflict for the last one, without which the cluster's objects would be lost.
Result<std::optional<Member>> find_member(const controlplane::ServerSettings& server) {
  const config::DataFolder& machine = server.machine;
  if (!controlplane::EtcdMember::exists(machine.etcd_folder())) return std::optional<Member>();
  TRY_ASSIGN(const net::TlsClientOptions tls, controlplane::etcd_client_tls(controlplane::etcd_files(machine)));
  TRY_ASSIGN(const EtcdSurvey::Findings found, survey_members(server));
  if (!found.quorum) return no_quorum();
  // By its id, because the machine may have had another name when the member joined. But a member ends when it is
  // removed.
  auto local = controlplane::EtcdMembers::connect({server.store.member.client_url()}, tls);
  const Result<controlplane::EtcdSpace> space = local.ok() ? local->space() : local.status();
  const auto own = std::ranges::find_if(found.members, [&](const MemberHealth& each) {
    return space.ok() ? each.peer.id == space->member : server.store.member.is_own(each.peer);
  });
  if (own == found.members.end()) return std::optional<Member>();
  if (found.members.size() == 1) {
    return Status(Reason::kConflict, "this machine has the only member of etcd: the cluster's objects are here alone");
  }
  const std::string& id = own->peer.id;
  if (!controlplane::has_quorum_without(found.members, id, /*is_removed=*/true)) {
    return Status(Reason::kConflict,
                  "the other members of etcd would have no quorum: start them, or remove a lost one "
                  "first with `trireme server remove`");
  }
  std::vector<std::string> others;
  for (const auto& [peer, answers, is_healthy] : found.members) {
    if (peer.id != id) others.insert(others.end(), peer.client_urls.begin(), peer.client_urls.end());
  }
  TRY_ASSIGN(auto staying, controlplane::EtcdMembers::connect(others, tls));
  return std::optional(Member{id, found.members.size() - 1, std::move(staying)});
}

}  // namespace

Status leave_control_plane(const controlplane::ServerSettings& server, bool dry_run) {
  const config::Machine& machine = server.machine;
  const std::string file = machine.kubeconfig_file();
  if (!linux::exists(file)) {
    return Status::not_found(fmt::format("{} does not exist: no server of {} runs here", file, machine.data_dir));
  }
  TRY_ASSIGN(const auto raw, process::connect_by_kubeconfig(file, "trireme-server"));
  const client::Client admin(raw);
  const std::string own = pki::server_address(machine.advertise_address, server.api.port);
  std::vector<std::string> left;
  const auto retire = [&](join::ServerList& servers) {
    if (servers.active.size() > 1) servers.retire(own);
    left = servers.active;
  };
  const auto check_others_remain = [&] {
    if (std::ranges::count(left, own) == 0) return Status();
    return Status(Reason::kConflict, "this is the cluster's only server; `trireme reset` removes the cluster");
  };
  // All checks come before the first change: this retires the server in a copy of the list.
  TRY(join::change_servers(admin, *real_clock(), [&](join::ServerList copy) { retire(copy); }));
  TRY(check_others_remain());
  TRY_ASSIGN(std::optional<Member> member, find_member(server));
  if (dry_run) {
    fmt::print("Would point nodes to {}\n", join_texts(left, ", "));
    if (member) fmt::print("Would remove this machine's member of etcd, which leaves {}\n", member->others);
    return {};
  }
  TRY(join::change_servers(admin, *real_clock(), retire));
  TRY(check_others_remain());
  // Machines that join later ask a server that stays.
  TRY_ASSIGN(const std::string authority, linux::read_file(machine.pki_folder() + "/ca.crt"));
  if (!left.empty()) TRY(join::update_cluster_address(admin, {left.front(), authority}));
  fmt::print("  nodes use {} from now on\n", join_texts(left, ", "));
  if (member) {
    TRY(member->staying.remove(member->id, *real_clock()));
    fmt::print("  etcd continues with {} members\n", member->others);
  }
  fmt::print("Now stop the server on this machine; `trireme reset` removes what it leaves behind.\n");
  return {};
}

Status list_members(const controlplane::ServerSettings& server, const std::string& format) {
  TRY_ASSIGN(const EtcdSurvey::Findings found, survey_members(server));
  if (found.members.empty()) return no_quorum();
  process::Table table({"NAME", "ID", "PEER URLS", "ROLE", "STATE"});
  for (const auto& [peer, answers, is_healthy] : found.members) {
    const char* unwell = peer.is_learner ? "joining" : "no-quorum";
    table.add({peer.name, peer.id, api::Value::Array(peer.peer_urls.begin(), peer.peer_urls.end()),
               peer.is_learner ? "learner" : "voter",
               !answers     ? "unreachable"
               : is_healthy ? "healthy"
                            : unwell});
  }
  fmt::print("{}", table.in_format(format));
  return {};
}

Status retire_lost_server(const controlplane::ServerSettings& server, const std::string& url, bool dry_run) {
  TRY_ASSIGN(const auto links, controlplane::link_to_servers(server.machine.kubeconfig_file()));
  const auto link = std::ranges::find(links, url, &controlplane::ServerLink::url);
  if (link == links.end()) return Status::not_found(fmt::format("{} is not on the cluster's list of servers", url));
  if (link->transport->round_trip({.target = "/livez"}).ok())
    return {Reason::kConflict, fmt::format("{} answers: run `trireme server leave` on that machine", url)};
  fmt::print("{} {} off the list of servers\n", dry_run ? "Would take" : "Taking", url);
  if (dry_run) return {};
  TRY_ASSIGN(const auto raw, process::connect_by_kubeconfig(server.machine.kubeconfig_file(), "trireme-server"));
  return join::change_servers(client::Client(raw), *real_clock(),
                              [&](join::ServerList& servers) { servers.retire(url); });
}

Status remove_member(const controlplane::ServerSettings& server, const std::string& name, bool dry_run) {
  TRY_ASSIGN(EtcdSurvey::Findings found, survey_members(server));
  if (!found.quorum) return no_quorum();
  const auto member = std::ranges::find_if(
      found.members, [&](const MemberHealth& each) { return each.peer.label() == name || each.peer.id == name; });
  if (member == found.members.end())
    return Status::not_found(fmt::format("etcd has no member \"{}\"; `trireme server list` shows them", name));
  if (member->is_healthy && !member->peer.is_learner)
    return {Reason::kConflict, fmt::format("{} is healthy: run `trireme server leave` on that machine", name)};
  if (dry_run) {
    fmt::print("Would remove {} from etcd, which leaves {}\n", name, found.members.size() - 1);
    return {};
  }
  TRY(found.quorum->remove(member->peer.id, *real_clock()));
  fmt::print("Removed {}; etcd continues with {} members. If it was a node: kubectl delete node {}\n", name,
             found.members.size() - 1, member->peer.label());
  return {};
}

Status recover_from_member(const controlplane::ServerSettings& server, bool dry_run) {
  const config::DataFolder& folder = server.machine;
  if (!controlplane::EtcdMember::exists(folder.etcd_folder()))
    return Status::not_found(
        fmt::format("{} has no member of etcd; `trireme restore` takes a backup", folder.data_dir));
  TRY_ASSIGN(const auto lock, recovery::lock_stopped(folder));
  TRY(recovery::check_others_are_stopped(server));
  const std::string kept = folder.stamped_folder("etcd-before-recovery", real_clock()->now());
  if (dry_run) {
    fmt::print("Would copy this member's data to {}, and make it the only member of etcd\n", kept);
    return {};
  }
  TRY(recovery::become_sole_member(server, kept));
  fmt::print(
      "This server's member is the only one of etcd now. Its data of before is in {}\n"
      "Start this server first. A former server that starts afterwards sets its data aside, and joins it.\n",
      kept);
  return {};
}

Status check_member_may_go(const controlplane::ServerSettings& server) {
  if (!controlplane::EtcdMember::exists(server.machine.etcd_folder())) return {};
  if (recovery::has_server_twin(server.machine)) return {};  // The member is the original's.
  const std::vector<MemberHealth> members = survey_members(server).value_or({}).members;
  const auto own =
      std::ranges::find_if(members, [&](const MemberHealth& each) { return server.store.member.is_own(each.peer); });
  if (own == members.end() || own->peer.is_learner) return {};
  // If no other member runs, the whole cluster is being removed.
  const auto runs = [&](const MemberHealth& each) { return each.answers && each.peer.id != own->peer.id; };
  if (std::ranges::none_of(members, runs) ||
      controlplane::has_quorum_without(members, own->peer.id, /*is_removed=*/false))
    return {};
  return {Reason::kConflict,
          "without this machine's member of etcd the other servers have no quorum, so nothing was removed. Start this "
          "server and run `trireme server leave` first, or stop all servers. --force resets it anyway"};
}

}  // namespace trireme::operations
