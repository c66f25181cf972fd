#include "explain/services.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/containers.h"
#include "api/dns_service.h"
#include "api/endpoint_slices.h"
#include "api/ingress_backends.h"
#include "api/pod_phase.h"
#include "api/pod_selectors.h"
#include "base/text.h"
#include "explain/pods.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;
namespace networkingv1 = api::networkingv1;

/// A controller publishes an address within this time.
constexpr Duration kTimeForAddress = std::chrono::seconds(30);

Health health_without_address(Reader& reader, const api::metav1::ObjectMeta& metadata) {
  return reader.now() - metadata.creation_timestamp.wall() > kTimeForAddress ? Health::kTrouble : Health::kProgressing;
}

/// The ports that a pod declares, and whether `target` is one of them.
std::pair<std::vector<std::string>, bool> declared_ports(const corev1::Pod& pod, const api::IntOrString& target) {
  std::vector<std::string> ports;
  bool has_target = false;
  api::each_container(pod.spec, [&](const auto& container) {
    for (const corev1::ContainerPort& port : container.ports) {
      const std::string number = std::to_string(port.container_port);
      ports.push_back(port.name.empty() ? number : fmt::format("{} ({})", number, port.name));
      has_target = has_target || target.to_string() == number || target.to_string() == port.name;
    }
  });
  return {ports, has_target};
}

/// For a Service with at least one ready pod. A program may listen on a number that its pod does not declare.
Explanation served_by(const corev1::Service& service, const Objects<corev1::Pod>& ready, size_t selected) {
  const std::string& name = service.metadata.name;
  Explanation explanation =
      healthy(fmt::format("Service {} has {} of {} selected pods ready.", name, ready.size(), selected));
  for (const corev1::ServicePort& port : service.spec.ports) {
    const auto declares = [&](const auto& pod) { return declared_ports(*pod, port.target_port).second; };
    if (std::ranges::any_of(ready, declares)) continue;
    const std::string target = port.target_port.to_string();
    const std::vector<std::string> ports = declared_ports(*ready.front(), port.target_port).first;
    if (port.target_port.is_string()) {
      return trouble(fmt::format("Service {} sends port {} to a port named {}, which its pods do not have.", name,
                                 port.port, target),
                     "Give a containerPort this name, or correct the Service's targetPort.");
    }
    if (ports.empty()) continue;
    explanation.remedy = fmt::format("If connections are refused: its targetPort is {}, but the pods declare {}.",
                                     target, join_texts(ports, ", "));
  }
  return explanation;
}

Explanation without_selector(Reader& reader, const corev1::Service& service) {
  const std::string& name = service.metadata.name;
  const auto slices = reader.list<api::discoveryv1::EndpointSlice, api::discoveryv1::EndpointSliceList>(
      service.metadata.namespace_, {.label_selector = fmt::format("{}={}", api::discoveryv1::kLabelServiceName, name)});
  if (!slices.ok() || std::ranges::any_of(*slices, [](const auto& slice) { return !slice->endpoints.empty(); }))
    return healthy(fmt::format("Service {} has no selector: its EndpointSlices say where it leads.", name));
  return trouble(fmt::format("Service {} has no selector and no endpoints.", name),
                 "Give it a selector, or create an EndpointSlice for it.");
}

Explanation endpoints_of(Reader& reader, const corev1::Service& service) {
  if (service.spec.selector.empty()) return without_selector(reader, service);
  const std::string& name = service.metadata.name;
  const std::string selector = api::service_selector(service).to_string();
  auto pods = reader.pods(service.metadata.namespace_, selector);
  if (!pods.ok())
    return {Health::kUnknown, fmt::format("Service {} was not examined: {}", name, clause(pods.status().message()))};
  std::erase_if(*pods, [](const auto& pod) { return api::is_finished(*pod) || pod->metadata.deletion_timestamp; });
  if (pods->empty()) {
    return trouble(fmt::format("Service {} leads nowhere: no running pod has the labels {}.", name, selector),
                   "Correct its selector, or start the pods; `kubectl get pods --show-labels` shows their labels.");
  }
  Objects<corev1::Pod> ready = *pods;
  std::erase_if(ready, [&](const auto& pod) {
    return !service.spec.publish_not_ready_addresses &&
           !api::is_condition_true(pod->status.conditions, corev1::kPodReady);
  });
  if (!ready.empty()) return served_by(service, ready, pods->size());
  const std::string lead = fmt::format("Service {} has no ready pod.", name);
  return explain_unwell_pod(reader, *pods, lead).value_or(progressing(lead));
}

std::optional<Explanation> backend_trouble(Reader& reader, const networkingv1::Ingress& ingress,
                                           const networkingv1::IngressServiceBackend& backend) {
  const std::string lead = fmt::format("Ingress {} leads to Service {}", ingress.metadata.name, backend.name);
  const auto service = reader.get<corev1::Service>(ingress.metadata.namespace_, backend.name);
  if (service.status().is(Reason::kNotFound))
    return trouble(lead + ", which does not exist.", "Create the Service, or correct its name in the Ingress.");
  if (!service.ok() || service->spec.type == corev1::kServiceTypeExternalName) return std::nullopt;
  const bool has_port = std::ranges::any_of(service->spec.ports, [&](const corev1::ServicePort& port) {
    return backend.port.name.empty() ? port.port == backend.port.number : port.name == backend.port.name;
  });
  if (!has_port) {
    return trouble(fmt::format("{}, which has no port {}.", lead,
                               backend.port.name.empty() ? std::to_string(backend.port.number) : backend.port.name),
                   "Name one of the Service's own ports in the Ingress, not its targetPort.");
  }
  Explanation endpoints = endpoints_of(reader, *service);
  if (endpoints.healthy()) return std::nullopt;
  return caused_by(name_of(*service), std::move(endpoints), lead + ".");
}

/// The ingress controller's refusal of the Ingress as it is now.
std::optional<Explanation> controller_refusal(Reader& reader, const networkingv1::Ingress& ingress) {
  api::Time changed = ingress.metadata.creation_timestamp;
  for (const auto& entry : ingress.metadata.managed_fields) {
    if (entry.subresource.empty() && entry.time) changed = std::max(changed, *entry.time);
  }
  const Events events = reader.events(ingress.metadata.namespace_, ingress.metadata.uid);
  const auto* refusal =
      events.newest_of({"Refused", "GuardNotEnforced", "InvalidHost", "InvalidBackend", "InvalidCanary"});
  if (refusal == nullptr || api::Time(last_seen(*refusal)) < changed) return std::nullopt;
  return trouble(fmt::format("Ingress {} is not served in full: {}", ingress.metadata.name, clause(refusal->message)),
                 "Change the Ingress as the message says.");
}

Explanation ingress_without_address(Reader& reader, const networkingv1::Ingress& ingress) {
  const std::string& name = ingress.metadata.name;
  const std::string class_name = ingress.spec.ingress_class_name.value_or("");
  if (!class_name.empty() && reader.is_missing<networkingv1::IngressClass>("", class_name)) {
    return trouble(fmt::format("Ingress {} has the class {}, which does not exist.", name, class_name),
                   "Set ingressClassName to one of `kubectl get ingressclasses`, or install that controller.");
  }
  return {health_without_address(reader, ingress.metadata),
          fmt::format("Ingress {} has no address: no ingress controller has taken it.", name),
          "Start a node with --ingress or install a controller, and set ingressClassName to its class."};
}

}  // namespace

Explanation explain_object(Reader& reader, const corev1::Service& service) {
  const std::string& name = service.metadata.name;
  if (service.spec.type == corev1::kServiceTypeExternalName)
    return healthy(fmt::format("Service {} is another name for {}.", name, service.spec.external_name));
  if (service.metadata.labels.get(api::kServiceProxyName) == api::kBuiltInDnsProxy)
    return healthy(fmt::format("Service {} is answered by the DNS server on each node.", name));
  Explanation endpoints = endpoints_of(reader, service);
  if (!endpoints.healthy() || service.spec.type != corev1::kServiceTypeLoadBalancer ||
      !service.status.load_balancer.ingress.empty())
    return endpoints;
  const Events events = reader.events(service.metadata.namespace_, service.metadata.uid);
  if (const auto* failure = events.newest_of({"SyncLoadBalancerFailed", "AllocationFailed"})) {
    return trouble(fmt::format("Service {} has no external address: {}", name, clause(failure->message)),
                   "Choose other ports, or give the load balancer more addresses.");
  }
  return {health_without_address(reader, service.metadata),
          fmt::format("Service {} has no external address: no load balancer has taken it.", name),
          service.spec.load_balancer_class ? "Install the controller of its loadBalancerClass."
                                           : "Switch the built-in load balancer on, or install another."};
}

Explanation explain_object(Reader& reader, const networkingv1::Ingress& ingress) {
  if (auto refusal = controller_refusal(reader, ingress)) return *refusal;
  for (const auto* backend : api::service_backends(ingress)) {
    if (auto found = backend_trouble(reader, ingress, *backend)) return *found;
  }
  for (const networkingv1::IngressTLS& tls : ingress.spec.tls) {
    if (tls.secret_name.empty() || !reader.is_missing<corev1::Secret>(ingress.metadata.namespace_, tls.secret_name))
      continue;
    return trouble(
        fmt::format("Ingress {} has no certificate: Secret {} does not exist.", ingress.metadata.name, tls.secret_name),
        "Create it with `kubectl create secret tls`, or check the issuer that should create it.");
  }
  if (ingress.status.load_balancer.ingress.empty()) return ingress_without_address(reader, ingress);
  return healthy(fmt::format("Ingress {} is served, and its backends are ready.", ingress.metadata.name));
}

}  // namespace trireme::explain
