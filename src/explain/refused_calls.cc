#include "explain/refused_calls.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/pod_phase.h"
#include "api/pod_selectors.h"
#include "base/text.h"
#include "explain/policies.h"
#include "explain/services.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;

constexpr size_t kMaxPortsNamed = 8;

std::string port_text(int32_t port, const std::string& protocol) { return fmt::format("{}/{}", port, protocol); }

bool has_port(const corev1::Service& service, const std::string& port) {
  return std::ranges::any_of(service.spec.ports,
                             [&](const auto& each) { return port_text(each.port, each.protocol) == port; });
}

bool has_address(const corev1::Service& service, const std::string& ip) {
  return std::ranges::count(service.spec.cluster_ips, ip) > 0 ||
         std::ranges::count(service.status.load_balancer.ingress, ip, &corev1::LoadBalancerIngress::ip) > 0;
}

Objects<corev1::Pod> living_pods(Reader& reader, const corev1::Service& service) {
  if (service.spec.selector.empty()) return {};
  auto pods = reader.pods(service.metadata.namespace_, api::service_selector(service).to_string()).value_or({});
  std::erase_if(pods, [](const auto& pod) { return api::is_finished(*pod) || pod->metadata.deletion_timestamp; });
  return pods;
}

Explanation without_port(Reader& reader, const corev1::Service& service, const std::string& called) {
  const Objects<corev1::Pod> pods = living_pods(reader, service);
  const corev1::Pod nobody;
  std::vector<std::string> ports;
  for (const corev1::ServicePort& port : service.spec.ports) {
    const int32_t target = port_number(pods.empty() ? nobody : *pods.front(), port.target_port, port.protocol);
    if (port_text(target, port.protocol) == called)
      return trouble(
          fmt::format("The Service has no such port: {} is the targetPort of its port {}.", target, port.port),
          fmt::format("Call port {}, or add port {} to the Service.", port.port, target));
    if (ports.size() < kMaxPortsNamed) ports.push_back(port_text(port.port, port.protocol));
  }
  return trouble(fmt::format("The Service has no such port, but {}.", join_texts(ports, ", ")),
                 "Call a port that it has, or add this one to it.");
}

/// It does not explain the Service's pods, because their own calls may lead back to the caller.
std::optional<Explanation> without_endpoints(Reader& reader, const corev1::Pod& caller, const corev1::Service& service,
                                             const std::string& called) {
  const Objects<corev1::Pod> pods = living_pods(reader, service);
  Objects<corev1::Pod> ready;
  if (pods.empty()) {
    Explanation endpoints = explain_endpoints(reader, service, ready);
    return endpoints.healthy() ? std::nullopt : std::optional(std::move(endpoints));
  }
  std::ranges::copy_if(pods, std::back_inserter(ready), [&](const auto& pod) {
    return service.spec.publish_not_ready_addresses ||
           api::is_condition_true(pod->status.conditions, corev1::kPodReady);
  });
  if (!ready.empty()) {
    const auto port = std::ranges::find(service.spec.ports, called,
                                        [](const auto& each) { return port_text(each.port, each.protocol); });
    return missing_port_name(service, *port, ready);
  }
  if (std::ranges::any_of(pods, [&](const auto& pod) { return pod->metadata.uid == caller.metadata.uid; }))
    return trouble("It is the pod's own Service, and has no ready pod.",
                   "If the pod needs it to become ready, set publishNotReadyAddresses.");
  return trouble("The Service has no ready pod.", fmt::format("Ask `trireme why -n {} service/{}`.",
                                                              service.metadata.namespace_, service.metadata.name));
}

}  // namespace

std::optional<Explanation> judge_refused_call(Reader& reader, const corev1::Pod& pod,
                                              const api::RequestFailure& refusal) {
  const Objects<corev1::Service>& services = reader.services(pod.metadata.namespace_);
  const auto found =
      std::ranges::find_if(services, [&](const auto& each) { return has_address(*each, refusal.target); });
  std::optional<Explanation> cause;
  std::string receiver = refusal.target;
  if (found == services.end()) {
    cause = trouble("No Service that you may read has that address.",
                    "Check the address and the port, and that the Service has a ready pod. A program that keeps the "
                    "address of a deleted Service needs a restart.");
  } else {
    const corev1::Service& service = **found;
    receiver = fmt::format(
        "Service {}{}", service.metadata.name,
        service.metadata.namespace_ == pod.metadata.namespace_ ? "" : " in namespace " + service.metadata.namespace_);
    if (has_port(service, refusal.reason)) {
      cause = without_endpoints(reader, pod, service, refusal.reason);
    } else {
      cause =
          suspecting(without_port(reader, service, refusal.reason),
                     suspect_if_passed(service, "spec.ports", [port = refusal.reason](const corev1::Service& earlier) {
                       return has_port(earlier, port);
                     }));
    }
    if (cause && !cause->culprit) cause->culprit = name_of(service);
  }
  if (!cause) return std::nullopt;
  cause->cause = fmt::format("Connections from pod {} to port {} of {} were refused, {}. {}", pod.metadata.name,
                             refusal.reason, receiver, occurrences(refusal), cause->cause);
  cause->health = Health::kTrouble;
  cause->since = api::Time::from_unix(refusal.last);
  return is_ongoing(refusal, reader.now()) ? *cause : as_note(*cause);
}

std::optional<api::RequestFailure> refused_clients(Reader& reader, const corev1::Service& service) {
  std::optional<api::RequestFailure> sum;
  for (const std::string& ip : service.spec.cluster_ips) {
    for (const api::RequestFailure& each : reader.evidence().refused_at(ip)) {
      if (has_port(service, each.reason) && api::Time::from_unix(each.last) >= service.metadata.creation_timestamp)
        add_up(sum, each);
    }
  }
  return sum;
}

}  // namespace trireme::explain
