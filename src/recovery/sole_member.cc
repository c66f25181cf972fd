#include "recovery/sole_member.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>
#include <vector>

#include "backup/restore.h"
#include "controlplane/etcd_roster.h"
#include "recovery/cluster_state.h"

namespace trireme::recovery {

Status check_others_are_stopped(const controlplane::ServerSettings& server) {
  const auto found = controlplane::survey_roster(server.machine, server.store.member.files, server.store.member.join);
  for (const controlplane::MemberHealth& member : found.members) {
    if (!member.answers || server.store.member.is_own(member.peer)) continue;
    return {Reason::kConflict,
            fmt::format("the member {} still answers. Stop every other server first, or two clusters would run side by "
                        "side.{}",
                        member.peer.label(),
                        found.quorum ? " etcd has a quorum, so a lost server only needs `trireme server remove`" : "")};
  }
  return {};
}

Status become_sole_member(const controlplane::ServerSettings& server) {
  const config::Machine& machine = server.machine;
  controlplane::EtcdMember::end_leftover(machine.etcd_folder());
  TRY(controlplane::ensure_etcd_certificates(machine, *real_clock()));
  controlplane::EtcdMemberOptions options = server.store.member;
  options.join.clear();
  options.drops_others = controlplane::EtcdMember::exists(options.folder);
  TRY_ASSIGN(const auto member, controlplane::EtcdMember::start(options, real_clock()));
  // The other members may have been ahead, or have been recovered before, and clients know their revisions.
  const auto now = std::chrono::duration_cast<std::chrono::seconds>(real_clock()->now().time_since_epoch());
  TRY(raise_revisions(options, now.count() * backup::kRevisionsASecond, backup::kRevisionsSkipped));
  TRY_ASSIGN(const net::TlsClientOptions tls, controlplane::etcd_client_tls(options.files));
  TRY_ASSIGN(auto alone, controlplane::EtcdMembers::connect({options.client_url()}, tls));
  const controlplane::EtcdRoster roster = controlplane::read_roster(machine).value_or({});
  std::vector<std::string> others;
  for (const controlplane::EtcdPeer& peer : roster.members) {
    if (!options.is_own(peer)) others.push_back(peer.id);
  }
  TRY(alone.add_superseded_members(std::move(others)));
  TRY_ASSIGN(auto peers, alone.list());
  return controlplane::write_roster(machine, roster.followed_by(std::move(peers)));
}

}  // namespace trireme::recovery
