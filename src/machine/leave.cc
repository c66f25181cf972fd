#include "machine/leave.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "client/client.h"
#include "controlplane/etcd_member.h"
#include "controlplane/etcd_members.h"
#include "join/cluster_info.h"
#include "linux/file.h"
#include "pki/credentials.h"
#include "process/connect.h"

namespace trireme::machine {
namespace {

constexpr const char* kLocalEtcd = "https://127.0.0.1:2379";

/// This machine's member of etcd, and a client of the others, because a member that leaves may stop before it answers.
struct Member {
  std::string id;
  size_t others = 0;
  controlplane::EtcdMembers staying;
};

/// Nothing if the machine has no member. Conflict for the last one, without which the cluster's objects would be lost.
Result<std::optional<Member>> find_member(const config::DataFolder& machine) {
  if (!controlplane::EtcdMember::exists(machine.etcd_folder())) return std::optional<Member>();
  TRY_ASSIGN(const net::TlsClientOptions tls, controlplane::etcd_client_tls(controlplane::etcd_files(machine)));
  TRY_ASSIGN(auto members, controlplane::EtcdMembers::connect({kLocalEtcd}, tls));
  TRY_ASSIGN(const auto peers, members.list());
  // By its id, because the machine may have had another name when the member joined.
  TRY_ASSIGN(const controlplane::EtcdSpace local, members.space());
  const auto own = std::ranges::find(peers, local.member, &controlplane::EtcdPeer::id);
  if (own == peers.end()) return std::optional<Member>();
  if (peers.size() == 1) {
    return Status(Reason::kConflict, "this machine has the only member of etcd: the cluster's objects are here alone");
  }
  std::vector<std::string> others;
  for (const controlplane::EtcdPeer& peer : peers) {
    if (peer.id != own->id) others.insert(others.end(), peer.client_urls.begin(), peer.client_urls.end());
  }
  TRY_ASSIGN(auto staying, controlplane::EtcdMembers::connect(others, tls));
  return std::optional(Member{own->id, peers.size() - 1, std::move(staying)});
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
  TRY_ASSIGN(std::optional<Member> member, find_member(machine));
  if (dry_run) {
    fmt::print("Would point nodes to {}\n", fmt::join(left, ", "));
    if (member) fmt::print("Would remove this machine's member of etcd, which leaves {}\n", member->others);
    return {};
  }
  TRY(join::change_servers(admin, *real_clock(), retire));
  TRY(check_others_remain());
  // Machines that join later ask a server that stays.
  TRY_ASSIGN(const std::string authority, linux::read_file(machine.pki_folder() + "/ca.crt"));
  if (!left.empty()) TRY(join::update_cluster_address(admin, {left.front(), authority}));
  fmt::print("  nodes use {} from now on\n", fmt::join(left, ", "));
  if (member) {
    TRY(member->staying.remove(member->id, *real_clock()));
    fmt::print("  etcd continues with {} members\n", member->others);
  }
  fmt::print("Now stop the server on this machine; `trireme reset` removes what it leaves behind.\n");
  return {};
}

}  // namespace trireme::machine
