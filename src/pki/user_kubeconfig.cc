#include "pki/user_kubeconfig.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/kubeconfig.h"
#include "config/cluster_record.h"
#include "linux/file.h"
#include "net/digest.h"
#include "pki/credentials.h"
#include "pki/pki.h"

namespace trireme::pki {
namespace {

Result<std::string> server_for_user(const config::Machine& machine, const Pki& pki, const KubeconfigRequest& request) {
  const std::string& given = request.server;
  const std::string& own_certificate = request.serving_certificate_file;
  if (given.contains("://")) return given;
  TRY_ASSIGN(const client::Kubeconfig own, client::load_kubeconfig({machine.kubeconfig_file()}));
  TRY_ASSIGN(const client::ClientConfig local, client::client_config(own));
  const std::string& url = local.transport.base_url;
  const std::string host = given.empty() ? machine.advertise_address : given;
  TRY_ASSIGN(const std::string pem,
             linux::read_file(own_certificate.empty() ? pki.path("apiserver.crt") : own_certificate));
  TRY_ASSIGN(const net::CertificateInfo served, net::parse_certificate(pem));
  if (std::ranges::count(served.dns_names, host) + std::ranges::count(served.ip_addresses, host) == 0) {
    return Status::bad_request(
        fmt::format("the server's certificate is not for {}: add it to the setting "
                    "apiserver-cert-extra-sans, or give --server a whole URL",
                    host));
  }
  return server_address(host, static_cast<uint16_t>(std::stoi(url.substr(url.rfind(':') + 1))));
}

/// kubectl merges kubeconfigs by names, so an unnamed cluster gets one from its CA, which all its servers share.
std::string distinct_cluster_name(const config::Machine& machine, const Pki& pki) {
  if (machine.cluster_name != config::kDefaultClusterName) return machine.cluster_name;
  if (std::string recorded = config::recorded_cluster_name(machine.data_dir); !recorded.empty()) return recorded;
  return fmt::format("{}-{:.6}", config::kDefaultClusterName, net::sha256_hex(pki.authority().certificate_pem));
}

}  // namespace

Result<std::string> user_kubeconfig(const config::Machine& machine, const KubeconfigRequest& request, Clock& clock) {
  if (request.validity < std::chrono::minutes(1)) return Status::bad_request("flag --validity: at least 1m");
  if (!linux::exists(machine.kubeconfig_file())) {
    return Status::not_found(
        fmt::format("{} has no cluster that you may read: run this as root on a server", machine.data_dir));
  }
  TRY_ASSIGN(const Pki pki, Pki::open(machine.pki_folder(), clock));
  if (pki.authority().key_pem.empty())
    return Status(Reason::kForbidden,
                  "the key of the certificate authority is kept elsewhere: have that CA sign a certificate");
  client::KubeconfigCluster cluster{.ca_pem = pki.authority_pem()};
  TRY_ASSIGN(cluster.server, server_for_user(machine, pki, request));
  const Pki::Identity admin = admin_identity();
  const net::CertificateSpec spec{.common_name = request.user.empty() ? admin.common_name : request.user,
                                  .organizations = request.user.empty() ? admin.organizations : request.groups,
                                  .use = net::CertificateUse::kClient,
                                  .not_before = clock.now() - std::chrono::minutes(5),
                                  .not_after = clock.now() + request.validity};
  TRY_ASSIGN(const net::CertifiedKey pair, net::issue_certificate(pki.authority(), spec));
  config::Machine named = machine;
  named.cluster_name = distinct_cluster_name(machine, pki);
  return kubeconfig_of(named, spec.common_name, cluster,
                       {.certificate_pem = pair.certificate_pem + pki.cross_certificates(), .key_pem = pair.key_pem},
                       request.ns);
}

}  // namespace trireme::pki
