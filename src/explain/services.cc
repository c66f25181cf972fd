#include "explain/services.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/dns_service.h"
#include "api/endpoint_slices.h"
#include "api/ingress_backends.h"
#include "api/owners.h"
#include "api/pod_phase.h"
#include "api/pod_selectors.h"
#include "api/types/appsv1.h"
#include "base/ip_address.h"
#include "base/text.h"
#include "explain/ingress_requests.h"
#include "explain/last_hops.h"
#include "explain/pod_failures.h"
#include "explain/pods.h"
#include "explain/refused_calls.h"
#include "explain/suspects.h"
#include "ingress/upstreams.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;
namespace networkingv1 = api::networkingv1;

/// A controller publishes an address within this time.
constexpr Duration kTimeForAddress = std::chrono::seconds(30);
constexpr size_t kMostPortsFollowed = 8;
constexpr size_t kMaxBackendsCompared = 50;

Health health_without_address(Reader& reader, const api::metav1::ObjectMeta& metadata) {
  return reader.now() - metadata.creation_timestamp.wall() > kTimeForAddress ? Health::kTrouble : Health::kProgressing;
}

/// That is a choice, so it is no trouble unless a request needs the Service.
template <typename Workload, typename List>
std::optional<Explanation> scaled_to_zero(Reader& reader, const corev1::Service& service) {
  for (const auto& each : reader.list<Workload, List>(service.metadata.namespace_).value_or({})) {
    if (!api::service_selector(service).matches(each->spec.template_.metadata.labels)) continue;
    if (each->spec.replicas.value_or(1) != 0) continue;
    return suspecting(
        caused_by(name_of(*each),
                  progressing(fmt::format("Service {} has no pod, because {} {} is scaled to zero.",
                                          service.metadata.name, name_of(*each).kind, each->metadata.name),
                              "Raise its replicas.")),
        {name_of(*each), "spec.replicas"});
  }
  return std::nullopt;
}

/// A Service that is scaled to zero is a trouble if clients have called it.
Explanation with_refused_clients(Reader& reader, const corev1::Service& service, Explanation idle) {
  fetch_all_evidence(reader);
  const auto refusals = refused_clients(reader, service);
  if (!refusals) return idle;
  append(idle.cause, fmt::format("Its clients were refused, {}.", occurrences(*refusals)));
  idle.health = Health::kTrouble;
  return idle;
}

/// The hops of the worst port. Charts publish ports of features that are off, and a headless Service may have a
/// placeholder, so a closed port is a trouble only if the Service has an address and no open port.
Explanation follow_ports(Reader& reader, const corev1::Service& service, const std::string& success) {
  std::optional<Explanation> worst, closed;
  for (size_t i = 0; i < std::min(service.spec.ports.size(), kMostPortsFollowed); ++i) {
    Route route;
    follow_service(reader, service, service.spec.ports[i], std::nullopt, route);
    Explanation found = route.conclude(success);
    const std::string hop = route.is_broken() ? found.hops.back().name : "";
    keep_worse(hop == kPolicyHop || hop == kProgramHop ? closed : worst, std::move(found));
  }
  if (closed && !worst && service.spec.cluster_ip != "None") return *closed;
  if (closed) {
    closed->cause += " Whether a client needs that port is not known.";
    keep_worse(worst, as_note(*closed));
  }
  if (!worst) return unchecked(success + " It lists no port to check.");
  if (service.spec.ports.size() > kMostPortsFollowed) {
    worst->health = std::max(worst->health, Health::kUnknown);
    worst->cause += fmt::format(" Only its first {} ports were checked.", kMostPortsFollowed);
  }
  return *worst;
}

Explanation without_selector(Reader& reader, const corev1::Service& service) {
  const std::string& name = service.metadata.name;
  const auto slices = reader.list<api::discoveryv1::EndpointSlice, api::discoveryv1::EndpointSliceList>(
      service.metadata.namespace_, {.label_selector = fmt::format("{}={}", api::discoveryv1::kLabelServiceName, name)});
  const Explanation unknown = unchecked(fmt::format(
      "Service {} has no selector: its EndpointSlices say where it leads, and that was not checked.", name));
  if (!slices.ok()) return unknown;
  if (std::ranges::all_of(*slices, [](const auto& slice) { return slice->endpoints.empty(); }))
    return trouble(fmt::format("Service {} has no selector and no endpoints.", name),
                   "Give it a selector, or create an EndpointSlice for it.");
  for (const corev1::ServicePort& port : service.spec.ports) {
    const auto has_port = [&](const auto& slice) {
      return std::ranges::any_of(slice->ports, [&](const auto& each) { return each.name.value_or("") == port.name; });
    };
    if (service.spec.cluster_ip != "None" && std::ranges::none_of(*slices, has_port))
      return trouble(fmt::format("Port {} of Service {} leads nowhere: its endpoints have no port named \"{}\".",
                                 port.port, name, port.name),
                     "Give the port the same name in the Service and in its EndpointSlice.");
  }
  return unknown;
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

std::string port_of_backend(const networkingv1::IngressServiceBackend& backend) {
  return backend.port.name.empty() ? std::to_string(backend.port.number) : backend.port.name;
}

/// The Ingress counts if all of its earlier backends exist.
Suspect suspect_backends(Reader& reader, const networkingv1::Ingress& ingress) {
  return suspect_if_passed(
      ingress, "spec.defaultBackend spec.rules.*.http.paths.*.backend",
      [&reader](const networkingv1::Ingress& earlier) {
        const auto backends = api::service_backends(earlier);
        return backends.size() <= kMaxBackendsCompared && std::ranges::all_of(backends, [&](const auto* backend) {
                 const auto service = reader.get<corev1::Service>(earlier.metadata.namespace_, backend->name);
                 return service.ok() &&
                        ingress::find_service_port(*service, port_of_backend(*backend), "TCP") != nullptr;
               });
      });
}

}  // namespace

Explanation explain_endpoints(Reader& reader, const corev1::Service& service, Objects<corev1::Pod>& ready) {
  if (service.spec.selector.empty()) return without_selector(reader, service);
  const std::string& name = service.metadata.name;
  const std::string selector = api::service_selector(service).to_string();
  auto pods = reader.pods(service.metadata.namespace_, selector);
  if (!pods.ok())
    return {Health::kUnknown, fmt::format("Service {} was not examined: {}", name, clause(pods.status().message()))};
  std::erase_if(*pods, [](const auto& pod) { return api::is_finished(*pod) || pod->metadata.deletion_timestamp; });
  if (pods->empty()) {
    if (auto idle = scaled_to_zero<api::appsv1::Deployment, api::appsv1::DeploymentList>(reader, service)) return *idle;
    if (auto idle = scaled_to_zero<api::appsv1::StatefulSet, api::appsv1::StatefulSetList>(reader, service))
      return *idle;
    const auto selects_pods = [&reader](const corev1::Service& earlier) {
      return earlier.spec.selector.empty() ||
             !reader.pods(earlier.metadata.namespace_, api::service_selector(earlier).to_string()).value_or({}).empty();
    };
    return suspecting(
        trouble(fmt::format("Service {} leads nowhere: no running pod has the labels {}.", name, selector),
                "Correct its selector, or start the pods; `kubectl get pods --show-labels` shows their labels."),
        suspect_if_passed(service, "spec.selector", selects_pods));
  }
  ready = *pods;
  std::erase_if(ready, [&](const auto& pod) {
    return !service.spec.publish_not_ready_addresses &&
           !api::is_condition_true(pod->status.conditions, corev1::kPodReady);
  });
  if (!ready.empty())
    return healthy(fmt::format("Service {} has {} of {} selected pods ready.", name, ready.size(), pods->size()));
  const std::string lead = fmt::format("Service {} has no ready pod.", name);
  return explain_unwell_pod(reader, *pods, lead).value_or(progressing(lead));
}

std::optional<Explanation> missing_port_name(const corev1::Service& service, const corev1::ServicePort& port,
                                             const Objects<corev1::Pod>& ready) {
  const auto is_offered = [ready, number = port.port](const corev1::ServicePort& each) {
    return each.port == number && std::ranges::any_of(ready, [&](const auto& pod) {
             return port_number(*pod, each.target_port, each.protocol) != 0;
           });
  };
  if (is_offered(port)) return std::nullopt;
  Explanation unnamed = trouble(fmt::format("Service {} sends port {} to a port named {}, which its pods do not have.",
                                            service.metadata.name, port.port, port.target_port.to_string()),
                                "Give a containerPort this name, or correct the Service's targetPort.");
  const auto passes = [=](const corev1::Service& earlier) {
    return std::ranges::any_of(earlier.spec.ports, is_offered);
  };
  unnamed.suspects = {suspect_if_passed(service, "spec.ports", passes),
                      source_of(*ready.front(), "containers.*.ports.*.name")};
  return unnamed;
}

std::optional<Explanation> backend_fault(Reader& reader, const networkingv1::Ingress& ingress, const std::string& name,
                                         const std::string& port) {
  const std::string lead = fmt::format("Ingress {} leads to Service {}", ingress.metadata.name, name);
  const auto service = reader.get<corev1::Service>(ingress.metadata.namespace_, name);
  if (service.status().is(Reason::kNotFound)) {
    Explanation missing = trouble(lead + ", which does not exist.",
                                  "Create the Service in the Ingress's namespace, or correct its name in the Ingress.");
    missing.suspects = {suspect_backends(reader, ingress),
                        Suspect{{"services", "Service", ingress.metadata.namespace_, name}}};
    return missing;
  }
  if (!service.ok()) return std::nullopt;
  if (service->spec.type == corev1::kServiceTypeExternalName) return controller_refusal(reader, ingress);
  const auto has_port = [port](const corev1::Service& each) {
    return ingress::find_service_port(each, port, "TCP") != nullptr;
  };
  if (!has_port(*service)) {
    Explanation missing = trouble(fmt::format("{}, which has no port {}.", lead, port),
                                  "Name one of the Service's own ports in the Ingress.");
    missing.suspects = {suspect_backends(reader, ingress), suspect_if_passed(*service, "spec.ports", has_port)};
    return missing;
  }
  Objects<corev1::Pod> ready;
  Explanation endpoints = explain_endpoints(reader, *service, ready);
  if (endpoints.healthy()) return std::nullopt;
  return caused_by(name_of(*service), std::move(endpoints), lead + ".");
}

Explanation ingress_without_address(Reader& reader, const networkingv1::Ingress& ingress) {
  const std::string& name = ingress.metadata.name;
  const std::string class_name = ingress.spec.ingress_class_name.value_or("");
  if (!class_name.empty() && reader.is_missing<networkingv1::IngressClass>("", class_name)) {
    const auto had_class = [&reader](const networkingv1::Ingress& earlier) {
      return !earlier.spec.ingress_class_name ||
             !reader.is_missing<networkingv1::IngressClass>("", *earlier.spec.ingress_class_name);
    };
    return suspecting(
        trouble(fmt::format("Ingress {} has the class {}, which does not exist.", name, class_name),
                "Set ingressClassName to one of `kubectl get ingressclasses`, or install that controller."),
        suspect_if_passed(ingress, "spec.ingressClassName", had_class));
  }
  if (auto refusal = planned_refusal(reader, ingress)) return *refusal;
  // The plan takes a Secret that the user may not read for a valid one.
  const Events events = reader.events(ingress.metadata.namespace_, ingress.metadata.uid);
  if (const auto* invalid = events.newest_of({"InvalidSecret"}))
    return trouble(fmt::format("Ingress {} has no address: {}", name, clause(invalid->message)),
                   "Create or correct that Secret.");
  return {health_without_address(reader, ingress.metadata),
          fmt::format("Ingress {} has no address: no ingress controller has taken it.", name),
          "Start a node with --ingress or install a controller, and set ingressClassName to its class."};
}

Explanation explain_object(Reader& reader, const corev1::Service& service) {
  const std::string& name = service.metadata.name;
  if (service.spec.type == corev1::kServiceTypeExternalName && IpAddress::parse(service.spec.external_name))
    return trouble(fmt::format("The externalName of Service {} is an address, which DNS takes for a name.", name),
                   "Use a Service without a selector, and an EndpointSlice with that address.");
  if (service.spec.type == corev1::kServiceTypeExternalName)
    return unchecked(
        fmt::format("Service {} is another name for {}, which was not checked.", name, service.spec.external_name));
  if (service.metadata.labels.get(api::kServiceProxyName) == api::kBuiltInDnsProxy)
    return healthy(fmt::format("Service {} is answered by the DNS server on each node.", name));
  Objects<corev1::Pod> ready;
  Explanation endpoints = explain_endpoints(reader, service, ready);
  if (endpoints.health == Health::kProgressing && endpoints.culprit && endpoints.culprit->kind != "Pod")
    return with_refused_clients(reader, service, std::move(endpoints));
  // Monitoring charts create headless Services for components that a cluster need not have. Operators create a Service
  // for each role, such as a database's replicas, even if no pod has that role.
  const bool may_be_unused = service.spec.cluster_ip == "None" || api::controller_of(service.metadata) != nullptr;
  if (may_be_unused && endpoints.is_trouble() && !endpoints.culprit) return as_note(endpoints);
  if (endpoints.health == Health::kHealthy) endpoints = follow_ports(reader, service, endpoints.cause);
  endpoints.is_only_ready = true;
  if (endpoints.health == Health::kHealthy && service.spec.external_traffic_policy == "Local")
    endpoints.cause += " From outside, only nodes with one of them answer, because its externalTrafficPolicy is Local.";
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
    if (auto found = backend_fault(reader, ingress, backend->name, port_of_backend(*backend))) return *found;
  }
  for (const networkingv1::IngressTLS& tls : ingress.spec.tls) {
    if (tls.secret_name.empty() || !reader.is_missing<corev1::Secret>(ingress.metadata.namespace_, tls.secret_name))
      continue;
    return suspecting(trouble(fmt::format("Ingress {} has no certificate: Secret {} does not exist.",
                                          ingress.metadata.name, tls.secret_name),
                              "Create it with `kubectl create secret tls`, or check the issuer that should create it."),
                      {{"secrets", "Secret", ingress.metadata.namespace_, tls.secret_name}});
  }
  if (ingress.status.load_balancer.ingress.empty()) return ingress_without_address(reader, ingress);
  return follow_rules(reader, ingress);
}

}  // namespace trireme::explain
