#include "join/kubeadm_facts.h"

#include <vector>

#include "api/value_lists.h"
#include "api/yaml.h"
#include "base/text.h"

namespace trireme::join {
namespace {

Result<api::Value> kubeadm_document(client::Client& client, std::string_view map, std::string_view key) {
  TRY_ASSIGN(const auto found, client.get<api::corev1::ConfigMap>(kSystemNamespace, map));
  auto parsed = api::parse_yaml(found.data.get(key));
  return parsed.ok() ? parsed : parsed.status().with_context(std::string(map));
}

}  // namespace

Result<ClusterFacts> ask_kubeadm_facts(client::Client client) {
  TRY_ASSIGN(const api::Value cluster, kubeadm_document(client, "kubeadm-config", "ClusterConfiguration"));
  TRY_ASSIGN(const api::Value kubelet, kubeadm_document(client, "kubelet-config", "kubelet"));
  std::vector<std::string_view> dns;
  for (const api::Value& address : api::list_at(kubelet, {"clusterDNS"})) dns.push_back(address.string_or_empty());
  ClusterFacts facts{.cluster_cidr = std::string(cluster.text_at({"networking", "podSubnet"})),
                     .service_cidr = std::string(cluster.text_at({"networking", "serviceSubnet"})),
                     .cluster_domain = std::string(kubelet.text_at({"clusterDomain"})),
                     .cluster_dns = dns.empty() ? "none" : join_texts(dns, ","),
                     .network = "none",
                     .disabled = "dns,network-policy,overlay,proxy",
                     .is_kubeadm = true};
  const api::Value* bootstraps = kubelet.at_path({"serverTLSBootstrap"});
  facts.signs_serving_certificates = bootstraps != nullptr && *bootstraps == api::Value(true);
  return facts;
}

}  // namespace trireme::join
