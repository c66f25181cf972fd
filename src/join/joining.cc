#include "join/joining.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "base/log.h"
#include "join/bootstrap_token.h"
#include "join/discovery.h"
#include "join/kubeadm_facts.h"
#include "join/twin.h"
#include "linux/file.h"
#include "process/progress.h"

namespace trireme::join {
namespace {

Result<std::vector<std::string>> normal_hashes(const std::vector<std::string>& given) {
  std::vector<std::string> out;
  for (const std::string& hash : given) {
    TRY_ASSIGN(std::string normal, normal_ca_hash(hash));
    out.push_back(std::move(normal));
  }
  return out;
}

void tell_how_to_approve(const std::string& request) {
  log::print(
      fmt::format("  The cluster leaves it to people whether this machine may join. On the server:\n\n"
                  "    kubectl certificate approve {}\n\n",
                  request));
}

}  // namespace

Result<DiscoveryOptions> discovery_options(const Invitation& invitation) {
  if (invitation.token.empty() || (invitation.ca_hashes.empty() && !invitation.skips_ca_verification))
    return Status::bad_request("joining needs --token and --ca-hash, as the server printed them");
  DiscoveryOptions discovery{.address = invitation.address, .skips_ca_verification = invitation.ca_hashes.empty()};
  TRY_ASSIGN(discovery.token, BootstrapToken::parse(invitation.token));
  TRY_ASSIGN(discovery.ca_hashes, normal_hashes(invitation.ca_hashes));
  return discovery;
}

Result<Joined> join_cluster(const Invitation& invitation, const config::Machine& node,
                            const std::vector<std::string>& flags, std::shared_ptr<Clock> clock, std::stop_token stop) {
  if (invitation.address.empty()) {
    return Status::bad_request(
        fmt::format("this machine has not joined a cluster yet ({} does not exist): `trireme token create "
                    "--print-join-command` on the server prints the command",
                    node.membership_file()));
  }
  TRY_ASSIGN(const DiscoveryOptions discovery, discovery_options(invitation));
  ClusterAddress cluster;
  TRY(process::step("cluster found", [&]() -> Status {
    TRY_ASSIGN(cluster, discover(discovery, *clock));
    return {};
  }));
  Joined joined;
  TRY(process::step("client certificate", [&]() -> Status {
    TRY_ASSIGN(client::Client bootstrap, bootstrap_client(cluster, discovery.token));
    TRY_ASSIGN(const std::string version, bootstrap.raw().get_path("/version"));
    TRY(check_version(version));
    if (const std::string warning = release_skew_warning(version); !warning.empty()) log::print(warning);
    TRY(check_may_have_name(bootstrap, node));
    TRY(linux::make_dirs(node.pki_folder(), 0700));
    joined.certificates =
        std::make_unique<NodeCertificates>(NodeCertificateOptions{node.pki_folder(), node.node_name, cluster}, clock);
    TRY(joined.certificates->obtain(bootstrap, tell_how_to_approve, stop));
    joined.membership.server = cluster.server;
    joined.membership.node_name = node.node_name;
    joined.membership.flags = flags;
    joined.membership.invitation_hashes = invitation.ca_hashes;
    auto facts = ask_facts(*joined.certificates, /*may_be_kubeadm=*/true);
    if (!facts.ok()) return facts.status().with_context("the cluster's ranges of addresses");
    joined.membership.facts = std::move(*facts);
    TRY(linux::replace_file(node.pki_folder() + "/ca.crt", cluster.ca_pem, 0644));
    return write_membership(node.membership_file(), joined.membership);
  }));
  return joined;
}

Result<ClusterFacts> ask_facts(const NodeCertificates& certificates, bool may_be_kubeadm) {
  client::Client client(std::make_shared<client::RawClient>(certificates.transport(), "trireme-join"));
  const auto map = client.get<api::corev1::ConfigMap>(kSystemNamespace, kClusterFacts);
  if (map.ok()) return read_facts(*map);
  if (!may_be_kubeadm || !map.status().is(Reason::kForbidden)) return map.status();
  auto facts = ask_kubeadm_facts(client);
  return facts.status().is(Reason::kForbidden) || facts.status().is(Reason::kNotFound) ? map.status() : facts;
}

Status check_same_cluster(std::string_view ca_pem, const std::vector<std::string>& ca_hashes) {
  if (ca_hashes.empty()) return {};
  TRY_ASSIGN(const auto hashes, normal_hashes(ca_hashes));
  return check_ca(ca_pem, hashes).ok() ? Status() : belongs_to_another_cluster();
}

Status belongs_to_another_cluster() {
  return {
      Reason::kConflict,
      "this machine belongs to another cluster than the one of the command; after `trireme detach`, which keeps its "
      "volumes, it can join"};
}

Status has_another_name(const config::DataFolder& folder, const std::string& node_name) {
  return Status::bad_request(fmt::format(
      "{} belongs to node {}; `trireme detach` lets the machine join by another name", folder.data_dir, node_name));
}

}  // namespace trireme::join
