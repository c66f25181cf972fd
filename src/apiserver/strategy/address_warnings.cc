#include "apiserver/strategy/address_warnings.h"

#include "api/legacy_ip.h"
#include "api/types/corev1.h"
#include "api/types/discoveryv1.h"
#include "api/types/networkingv1.h"
#include "apiserver/strategy/pod_warnings.h"

namespace trireme::apiserver::strategy {
namespace {

using api::validation::Path;

void warn_cidr(std::string_view text, const Path& at, WarningList& out) {
  for (const std::string& message : api::cidr_warnings(text)) warn(out, at, message);
}

void warn_each(const std::vector<std::string>& list, const Path& at,
               void (*look)(std::string_view, const Path&, WarningList&), WarningList& out) {
  for (size_t i = 0; i < list.size(); ++i) look(list[i], at.index(i), out);
}

/// Items with a member `ip`.
template <typename Item>
void warn_ip_members(const std::vector<Item>& items, const Path& at, WarningList& out) {
  for (size_t i = 0; i < items.size(); ++i) warn_ip(items[i].ip, at.index(i).child("ip"), out);
}

void warn_peers(const std::vector<api::networkingv1::NetworkPolicyPeer>& peers, const Path& at, WarningList& out) {
  for (size_t i = 0; i < peers.size(); ++i) {
    if (!peers[i].ip_block) continue;
    warn_cidr(peers[i].ip_block->cidr, at.index(i).child("ipBlock", "cidr"), out);
    warn_each(peers[i].ip_block->except, at.index(i).child("ipBlock", "except"), warn_cidr, out);
  }
}

}  // namespace

void warn_ip(std::string_view text, const Path& at, WarningList& out) {
  for (const std::string& message : api::ip_warnings(text)) warn(out, at, message);
}

void warn_addresses(const api::Object& object, WarningList& out) {
  if (const auto* service = object.as<api::corev1::Service>()) {
    warn_each(service->spec.cluster_ips, Path("spec.clusterIPs"), warn_ip, out);
    warn_each(service->spec.external_ips, Path("spec.externalIPs"), warn_ip, out);
    warn_ip(service->spec.load_balancer_ip, Path("spec.loadBalancerIP"), out);
    warn_each(service->spec.load_balancer_source_ranges, Path("spec.loadBalancerSourceRanges"), warn_cidr, out);
  } else if (const auto* endpoints = object.as<api::corev1::Endpoints>()) {
    for (size_t i = 0; i < endpoints->subsets.size(); ++i) {
      warn_ip_members(endpoints->subsets[i].addresses, Path("subsets").index(i).child("addresses"), out);
      warn_ip_members(endpoints->subsets[i].not_ready_addresses, Path("subsets").index(i).child("notReadyAddresses"),
                      out);
    }
  } else if (const auto* slice = object.as<api::discoveryv1::EndpointSlice>()) {
    for (size_t i = 0; i < slice->endpoints.size(); ++i) {
      warn_each(slice->endpoints[i].addresses, Path("endpoints").index(i).child("addresses"), warn_ip, out);
    }
  } else if (const auto* policy = object.as<api::networkingv1::NetworkPolicy>()) {
    const auto& spec = policy->spec;
    for (size_t i = 0; i < spec.ingress.size(); ++i)
      warn_peers(spec.ingress[i].from, Path("spec.ingress").index(i).child("from"), out);
    for (size_t i = 0; i < spec.egress.size(); ++i)
      warn_peers(spec.egress[i].to, Path("spec.egress").index(i).child("to"), out);
  } else if (const auto* node = object.as<api::corev1::Node>()) {
    warn_each(node->spec.pod_cidrs, Path("spec.podCIDRs"), warn_cidr, out);
  }
}

void warn_status_addresses(const api::Object& object, WarningList& out) {
  if (const auto* pod = object.as<api::corev1::Pod>()) {
    warn_ip_members(pod->status.pod_ips, Path("status.podIPs"), out);
    warn_ip_members(pod->status.host_ips, Path("status.hostIPs"), out);
  } else if (const auto* service = object.as<api::corev1::Service>()) {
    const auto& ingress = service->status.load_balancer.ingress;
    for (size_t i = 0; i < ingress.size(); ++i)
      warn_ip(ingress[i].ip, Path("status.loadBalancer.ingress").index(i), out);
  } else if (const auto* route = object.as<api::networkingv1::Ingress>()) {
    const auto& ingress = route->status.load_balancer.ingress;
    for (size_t i = 0; i < ingress.size(); ++i)
      warn_ip(ingress[i].ip, Path("status.loadBalancer.ingress").index(i), out);
  }
}

}  // namespace trireme::apiserver::strategy
