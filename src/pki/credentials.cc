#include "pki/credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/host_port.h"
#include "base/ip_address.h"
#include "base/text.h"
#include "client/kubeconfig.h"
#include "linux/file.h"

namespace trireme::pki {

std::string server_address(const std::string& host, uint16_t port) { return "https://" + host_port(host, port); }

Pki::Identity server_identity(const config::Machine& machine) {
  const std::string service_address = machine.network.service_ranges.front().address.plus(1).to_string();
  Pki::Identity identity{
      .name = "apiserver",
      .common_name = "kube-apiserver",
      .organizations = {},
      .use = net::CertificateUse::kServer,
      .dns_names = {"kubernetes", "kubernetes.default", "kubernetes.default.svc",
                    "kubernetes.default.svc." + machine.network.domain, "localhost", machine.node_name},
      .ip_addresses = {"127.0.0.1", "::1", service_address}};
  const auto add = [&](const std::string& name) {
    auto& names = IpAddress::parse(name) ? identity.ip_addresses : identity.dns_names;
    if (std::ranges::find(names, name) == names.end()) names.push_back(name);
  };
  for (const std::string& address : machine.all_addresses()) add(address);
  for (const std::string& name : machine.extra_names) add(name);
  return identity;
}

Pki::Identity kubelet_client_identity() {
  return {.name = "apiserver-kubelet-client", .common_name = "kube-apiserver-kubelet-client"};
}

Pki::Identity kubelet_server_identity(const config::Machine& machine) {
  Pki::Identity identity{.name = "kubelet-server",
                         .common_name = "system:node:" + machine.node_name,
                         .organizations = {"system:nodes"},
                         .use = net::CertificateUse::kServer,
                         .dns_names = {machine.node_name, "localhost"},
                         .ip_addresses = machine.addresses};
  std::ranges::copy(machine.public_addresses, std::back_inserter(identity.ip_addresses));
  identity.ip_addresses.emplace_back("127.0.0.1");
  return identity;
}

Pki::Identity admin_identity() {
  return {.name = "admin", .common_name = "kubernetes-admin", .organizations = {"system:masters"}};
}

Status check_external_certificates(const config::Machine& machine, bool has_node, Pki& pki) {
  if (!pki.authority().key_pem.empty()) return {};
  std::vector<Pki::Identity> needed = {server_identity(machine), kubelet_client_identity(), admin_identity()};
  if (has_node) needed.push_back(kubelet_server_identity(machine));
  std::vector<std::string> missing;
  for (const Pki::Identity& identity : needed) {
    const Status found = pki.ensure(identity).status();
    if (!found.ok() && !found.is(Reason::kForbidden)) return found;
    if (!found.ok()) missing.push_back(identity.name);
  }
  if (missing.empty()) return {};
  return Status(Reason::kForbidden,
                fmt::format("the key of the certificate authority is kept elsewhere: sign {0}/NAME.csr with that "
                            "CA, store the certificates as {0}/NAME.crt, and start again; NAME is {1}",
                            pki.folder(), join_texts(missing, ", ")));
}

Status ensure_server_certificate(const config::Machine& machine, Pki& pki) {
  return pki.ensure(server_identity(machine)).status();
}

std::string kubeconfig_of(const config::Machine& machine, const std::string& common_name,
                          const client::KubeconfigCluster& cluster, const client::KubeconfigUser& user,
                          const std::string& ns) {
  const std::string context = common_name + "@" + machine.cluster_name;
  // kubectl merges users by their names, so those of a named cluster must differ from all others.
  const bool is_named = machine.cluster_name != config::kDefaultClusterName;
  return client::kubeconfig_text(machine.cluster_name, is_named ? context : common_name, cluster, user, ns, context);
}

std::string local_server_address(const config::Machine& machine, uint16_t port) {
  const bool everywhere = machine.bind_address == "0.0.0.0" || machine.bind_address == "::";
  return server_address(everywhere ? "127.0.0.1" : machine.bind_address, port);
}

Status write_client_kubeconfig(Pki& pki, const config::Machine& machine, uint16_t port, const std::string& name,
                               const std::string& common_name, std::vector<std::string> organizations) {
  TRY_ASSIGN(net::CertifiedKey pair, pki.ensure({.name = name,
                                                 .common_name = common_name,
                                                 .organizations = std::move(organizations),
                                                 .use = net::CertificateUse::kClient,
                                                 .dns_names = {},
                                                 .ip_addresses = {}}));
  client::KubeconfigCluster cluster;
  cluster.server = local_server_address(machine, port);
  cluster.ca_pem = pki.authority_pem();
  client::KubeconfigUser user;
  user.certificate_pem = pair.certificate_pem;
  user.key_pem = pair.key_pem;
  return linux::update_file(fmt::format("{}/{}.kubeconfig", machine.data_dir, name),
                            kubeconfig_of(machine, common_name, cluster, user));
}

Status write_component_kubeconfigs(Pki& pki, const config::Machine& machine, uint16_t port) {
  const auto write = [&](const char* name, const std::string& user, std::vector<std::string> groups = {}) {
    return write_client_kubeconfig(pki, machine, port, name, user, std::move(groups));
  };
  TRY(write("admin", "kubernetes-admin", {"system:masters"}));
  TRY(write("controller-manager", "system:kube-controller-manager"));
  TRY(write("scheduler", "system:kube-scheduler"));
  TRY(write("kubelet", "system:node:" + machine.node_name, {"system:nodes"}));
  return write("ingress", "system:trireme-ingress");
}

Status refresh_kubeconfig(const Pki& pki, const std::string& file, const std::string& name) {
  TRY_ASSIGN(const net::CertifiedKey pair, pki.load(name));
  TRY_ASSIGN(client::Kubeconfig config, client::load_kubeconfig({file}));
  if (config.clusters.size() != 1 || config.users.size() != 1) {
    return Status::bad_request(file + " is not as it was written: put the new certificate into it by hand");
  }
  auto& [cluster_name, cluster] = *config.clusters.begin();
  auto& [user_name, user] = *config.users.begin();
  cluster.ca_pem = pki.authority_pem();
  user.certificate_pem = pair.certificate_pem;
  user.key_pem = pair.key_pem;
  return linux::update_file(
      file, client::kubeconfig_text(cluster_name, user_name, cluster, user, "", config.current_context));
}

Status check_keys_are_present(const config::DataFolder& folder) {
  if (!linux::exists(folder.kubeconfig_file()) || linux::exists(folder.restore_mark())) return {};
  std::vector<std::string> needed = {"sa.key"};
  // A CA's key without its certificate is refused when the CA is loaded.
  if (!linux::exists(folder.pki_folder() + "/ca.key")) needed.insert(needed.begin(), "ca.crt");
  if (linux::exists(folder.etcd_roster_file())) needed.emplace_back("etcd/ca.crt");
  for (const std::string& name : needed) {
    if (linux::exists(fmt::format("{}/{}", folder.pki_folder(), name))) continue;
    return {Reason::kConflict,
            fmt::format(
                "a cluster has run in {0}, but pki/{1} is missing, and a new one would lock out its nodes and pods. "
                "Unpack the keys of a snapshot with `tar -C {0} --skip-old-files -xf FILE pki`, or delete {2} to "
                "get new ones",
                folder.data_dir, name, folder.kubeconfig_file())};
  }
  return {};
}

}  // namespace trireme::pki
