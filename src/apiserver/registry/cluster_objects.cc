#include "apiserver/registry/cluster_objects.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

#include "api/conditions.h"
#include "api/defaults/defaults.h"
#include "api/types/corev1.h"
#include "api/types/discoveryv1.h"
#include "api/types/networkingv1.h"
#include "api/types/schedulingv1.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/http/context.h"
#include "base/log.h"
#include "store/checks.h"

namespace trireme::apiserver {

namespace {

namespace corev1 = api::corev1;
namespace discoveryv1 = api::discoveryv1;
using api::networkingv1::ServiceCIDR;

constexpr std::array<std::string_view, 4> kNamespaces = {"default", "kube-system", "kube-public", "kube-node-lease"};

/// The classes of pods without which there is no cluster; manifests of network plugins and the like name them.
struct SystemPriority {
  std::string_view name;
  int32_t value;
  std::string_view description;
};
constexpr SystemPriority kSystemPriorities[] = {
    {"system-node-critical", 2000001000,
     "Used for system critical pods that must not be moved from their current node."},
    {"system-cluster-critical", 2000000000,
     "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary."},
};
constexpr std::string_view kService = "kubernetes";
constexpr std::string_view kPortName = "https";
constexpr int32_t kServicePort = 443;
/// Three tries in the lifetime of a server's lease.
constexpr Duration kLeaseRenewal = std::chrono::seconds(5);

corev1::Service kubernetes_service(const std::string& cluster_ip, uint16_t target_port) {
  corev1::Service service;
  service.metadata.name = kService;
  service.metadata.namespace_ = "default";
  service.metadata.labels["component"] = "apiserver";
  service.metadata.labels["provider"] = "kubernetes";
  service.spec.type = corev1::kServiceTypeClusterIP;
  service.spec.cluster_ip = cluster_ip;
  service.spec.cluster_ips = {cluster_ip};
  service.spec.session_affinity = corev1::kServiceAffinityNone;
  corev1::ServicePort port;
  port.name = kPortName;
  port.port = kServicePort;
  port.protocol = corev1::kProtocolTCP;
  port.target_port = api::IntOrString(target_port);
  service.spec.ports.push_back(std::move(port));
  return service;
}

corev1::Endpoints kubernetes_endpoints(const std::vector<std::string>& servers, uint16_t port_number) {
  corev1::Endpoints endpoints;
  endpoints.metadata.name = kService;
  endpoints.metadata.namespace_ = "default";
  endpoints.metadata.labels["endpointslice.kubernetes.io/skip-mirror"] = "true";
  corev1::EndpointSubset subset;
  for (const std::string& address : servers) subset.addresses.emplace_back().ip = address;
  corev1::EndpointPort port;
  port.name = kPortName;
  port.port = port_number;
  port.protocol = corev1::kProtocolTCP;
  subset.ports.push_back(std::move(port));
  endpoints.subsets.push_back(std::move(subset));
  return endpoints;
}

/// A slice has addresses of one family: where servers have both, IPv4.
discoveryv1::EndpointSlice kubernetes_slice(const std::vector<std::string>& servers, uint16_t port_number) {
  discoveryv1::EndpointSlice slice;
  slice.metadata.name = kService;
  slice.metadata.namespace_ = "default";
  slice.metadata.labels["kubernetes.io/service-name"] = kService;
  const auto is_ipv6 = [](const std::string& address) { return address.contains(':'); };
  const bool ipv6 = std::ranges::all_of(servers, is_ipv6);
  slice.address_type = ipv6 ? "IPv6" : "IPv4";
  for (const std::string& address : servers) {
    if (is_ipv6(address) != ipv6) continue;
    discoveryv1::Endpoint& endpoint = slice.endpoints.emplace_back();
    endpoint.addresses = {address};
    endpoint.conditions.ready = true;
  }
  discoveryv1::EndpointPort port;
  port.name = std::string(kPortName);
  port.port = port_number;
  port.protocol = std::string(corev1::kProtocolTCP);
  slice.ports.push_back(std::move(port));
  return slice;
}

}  // namespace

ClusterObjects::ClusterObjects(const Options& options, Writer& writer, std::shared_ptr<ServiceAllocator> services)
    : writer_(writer),
      services_(std::move(services)),
      clock_(options.clock),
      random_(options.random),
      port_(options.advertise_port),
      address_(options.advertise_address) {
  if (!options.sole_writer) leases_.emplace(options.store, options.caches->options().prefix);
}

bool ClusterObjects::is_vital(const api::Object& object) {
  const api::metav1::ObjectMeta& metadata = object.metadata();
  if (object.as<corev1::Namespace>() != nullptr) return std::ranges::count(kNamespaces, metadata.name) > 0;
  if (object.as<ServiceCIDR>() != nullptr) return metadata.name == kService;
  if (const auto* address = object.as<api::networkingv1::IPAddress>()) {
    return address->spec.parent_ref && address->spec.parent_ref->resource == "services";
  }
  const bool leads_here = object.as<corev1::Service>() != nullptr || object.as<corev1::Endpoints>() != nullptr ||
                          object.as<discoveryv1::EndpointSlice>() != nullptr;
  return leads_here && metadata.namespace_ == "default" && metadata.name == kService;
}

/// Of the servers that clients may use. Empty until this server has an address to advertise.
Result<std::vector<std::string>> ClusterObjects::addresses() {
  const std::scoped_lock lock(mutex_);
  if (!leases_) return std::vector{address_};
  if (address_.empty()) return std::vector<std::string>();
  TRY(leases_->renew(address_));
  return leases_->addresses();
}

void ClusterObjects::keep_endpoints(const std::stop_token& stop) {
  if (!leases_) return;
  bool reported = false;
  while (clock_->sleep_for(kLeaseRenewal, stop)) {
    const Status status = ensure_kubernetes();
    if (!status.ok() && !std::exchange(reported, true)) {
      log::warning("The endpoints of default/kubernetes cannot be kept; trying again", {{"error", status}});
    }
    if (status.ok()) reported = false;
  }
  const std::scoped_lock lock(mutex_);
  const Status released = leases_->release();
  const auto others = leases_->addresses();
  // The last server leaves its own address behind: endpoints without any would tell clients nothing better.
  if (released.ok() && others.ok() && !others->empty()) (void)lead_to(*others);
}

Status ClusterObjects::advertise(std::string address) {
  {
    const std::scoped_lock lock(mutex_);
    address_ = std::move(address);
  }
  return ensure_kubernetes();
}

Status ClusterObjects::create(api::Object object) {
  const api::ResourceInfo& resource = *api::find_type(object.type());
  const api::metav1::ObjectMeta& metadata = object.metadata();
  const Status found = writer_.storage().get(resource, metadata.namespace_, metadata.name).status();
  if (!found.is(Reason::kNotFound)) return found;
  api::apply_defaults(object);
  WriteRequest request{.resource = resource, .ns = metadata.namespace_, .name = {}, .user = authn::server_itself()};
  const std::string ns = metadata.namespace_;
  const std::string name = metadata.name;
  Status created = writer_.create(request, std::move(object)).status();
  // Another server that starts at the same time may be quicker, also with the service's address.
  return created.ok() || writer_.storage().get(resource, ns, name).ok() ? Status() : created;
}

template <typename T, typename Apply>
Status ClusterObjects::keep(T wanted, Apply apply) {
  const api::ResourceInfo& resource = api::resource_of<T>();
  Storage& storage = writer_.storage();
  const Status found = storage.get(resource, wanted.metadata.namespace_, wanted.metadata.name).status();
  if (found.is(Reason::kNotFound)) {
    if constexpr (std::is_same_v<T, corev1::Service>) return create(api::Object::of(std::move(wanted)));
    // Written past validation, which allows no loopback addresses: on one machine alone the server may have no other.
    wanted.metadata.uid = api::new_uuid(random_);
    wanted.metadata.creation_timestamp = api::Time(clock_->now());
    Status put = storage.put(resource, api::Object::of(std::move(wanted)), 0, false).status();
    return put.is(Reason::kConflict) ? Status() : put;  // somebody was quicker
  }
  TRY(found);
  return writer_
      .edit(resource, wanted.metadata.namespace_, wanted.metadata.name, false,
            [&](api::Object& object) -> Status {
              apply(*object.as<T>(), wanted);
              return {};
            })
      .status();
}

Status ClusterObjects::ensure() {
  for (std::string_view name : kNamespaces) {
    corev1::Namespace ns;
    ns.metadata.name = name;
    TRY(create(api::Object::of(std::move(ns))));
  }
  for (const SystemPriority& each : kSystemPriorities) {
    api::schedulingv1::PriorityClass priority;
    priority.metadata.name = each.name;
    priority.value = each.value;
    priority.description = each.description;
    TRY(create(api::Object::of(std::move(priority))));
  }
  TRY(ensure_service_cidr());
  // A server must start on a full etcd, so that objects can be deleted. `keep_endpoints` tries again.
  const Status kept = ensure_kubernetes();
  return store::is_full(kept) ? Status() : kept;
}

/// Unlike upstream's, the default ServiceCIDR follows a change of --service-cluster-ip-range.
Status ClusterObjects::ensure_service_cidr() {
  if (!writer_.level().has(api::Feature::kServiceCidrs)) return {};
  ServiceCIDR wanted;
  wanted.metadata.name = kService;
  wanted.spec.cidrs = services_->default_ranges();
  api::metav1::Condition ready;
  ready.type = api::networkingv1::kServiceCIDRConditionReady;
  ready.status = api::metav1::kConditionTrue;
  ready.message = "Kubernetes default Service CIDR is ready";
  api::set_condition(wanted.status.conditions, std::move(ready), clock_->now());
  TRY(keep(std::move(wanted), [](ServiceCIDR& stored, const ServiceCIDR& of_flags) { stored.spec = of_flags.spec; }));
  return services_->repair_addresses();
}

Status ClusterObjects::ensure_kubernetes() {
  const auto servers = addresses();  // This renews the server's lease, which must not wait for the other writes.
  const std::string cluster_ip = services_->first_ip();
  auto service = writer_.storage().get(api::resource_of<corev1::Service>(), "default", kService);
  if (service.ok() && (*service)->object().as<corev1::Service>()->spec.cluster_ip != cluster_ip) {
    // The service range has changed since: a cluster IP cannot be changed, so the service is made anew.
    log::warning("The service default/kubernetes is outside the service range and is created again",
                 {{"clusterIP", (*service)->object().as<corev1::Service>()->spec.cluster_ip}});
    WriteRequest request{.resource = api::resource_of<corev1::Service>(),
                         .ns = "default",
                         .name = std::string(kService),
                         .user = authn::server_itself()};
    TRY(writer_.remove(request, {}).status());
  }
  TRY(keep(kubernetes_service(cluster_ip, port_), [](corev1::Service& stored, const corev1::Service& wanted) {
    stored.spec.ports.resize(1);
    stored.spec.ports[0].target_port = wanted.spec.ports[0].target_port;
  }));
  TRY(servers.status());
  return servers->empty() ? Status() : lead_to(*servers);
}

Status ClusterObjects::lead_to(const std::vector<std::string>& servers) {
  TRY(keep(kubernetes_endpoints(servers, port_),
           [](corev1::Endpoints& stored, const corev1::Endpoints& wanted) { stored.subsets = wanted.subsets; }));
  return keep(kubernetes_slice(servers, port_),
              [](discoveryv1::EndpointSlice& stored, const discoveryv1::EndpointSlice& wanted) {
                stored.address_type = wanted.address_type;
                stored.endpoints = wanted.endpoints;
                stored.ports = wanted.ports;
              });
}

}  // namespace trireme::apiserver
