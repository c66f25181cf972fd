#include "kubelet/eviction/ranking.h"

#include <fmt/format.h>

#include <tuple>

#include "api/containers.h"
#include "api/pod_resources.h"
#include "base/text.h"
#include "kubelet/spec/environment.h"
#include "kubelet/spec/priority.h"

namespace trireme::kubelet {
namespace {

std::string amount_text(std::string_view resource, uint64_t amount) {
  if (resource != "memory" && resource != "ephemeral-storage") return std::to_string(amount);
  return Quantity::of(static_cast<int64_t>(amount / 1024 * 1024), Quantity::Format::kBinarySi).to_string();
}

bool has_own_request(const api::corev1::Pod& pod, std::string_view resource) {
  return pod.spec.resources && resource == "memory" && pod.spec.resources->requests.contains(resource);
}

struct Offender {
  std::string name, usage, request;
};

/// The containers that use more than they request.
std::vector<Offender> offenders_of(const Consumer& victim, std::string_view resource) {
  std::vector<Offender> offenders;
  for (const auto& [name, usage] : victim.containers) {
    const api::corev1::Container* container = api::find_container(*victim.pod, name);
    const Quantity request = container == nullptr ? Quantity() : container->resources.requests.get(resource);
    if (std::cmp_greater(usage, int64_t{request.value()}))
      offenders.push_back({name, amount_text(resource, usage), request.to_string()});
  }
  return offenders;
}

}  // namespace

const Consumer* first_to_evict(const std::vector<Consumer>& consumers, std::string_view resource) {
  const bool has_requests = resource == "memory" || resource == "ephemeral-storage";
  const auto rank = [&](const Consumer& consumer) {
    const int64_t excess =
        static_cast<int64_t>(consumer.usage) - api::pod_requests(consumer.pod->spec).get(resource).value();
    return std::tuple(has_requests && excess <= 0, priority_of(*consumer.pod), -excess);
  };
  const Consumer* first = nullptr;
  for (const Consumer& consumer : consumers) {
    if (!is_critical(*consumer.pod) && (first == nullptr || rank(consumer) < rank(*first))) first = &consumer;
  }
  return first;
}

std::string eviction_message(const Breach& breach, const Consumer& victim) {
  const std::string_view resource = resource_of_signal(breach.signal);
  const auto text = [&](uint64_t amount) { return amount_text(resource, amount); };
  std::string message = fmt::format("The node was low on resource: {}. Threshold quantity: {}, available: {}. ",
                                    resource, text(breach.threshold), text(breach.available));
  if (has_own_request(*victim.pod, resource)) {
    message +=
        fmt::format("Pod {} was using {}, request is {}, has larger consumption of {}. ", victim.pod->metadata.name,
                    text(victim.usage), victim.pod->spec.resources->requests.get(resource).to_string(), resource);
  }
  for (const Offender& each : offenders_of(victim, resource)) {
    message += fmt::format("Container {} was using {}, request is {}, has larger consumption of {}. ", each.name,
                           each.usage, each.request, resource);
  }
  return message;
}

std::map<std::string, std::string> eviction_annotations(const Breach& breach, const Consumer& victim) {
  const std::string_view resource = resource_of_signal(breach.signal);
  std::vector<std::string> names, usages;
  for (const Offender& each : offenders_of(victim, resource)) {
    names.push_back(each.name);
    usages.push_back(each.usage);
  }
  std::map<std::string, std::string> annotations{{"starved_resource", std::string(resource)},
                                                 {"offending_containers", join_texts(names, ",")},
                                                 {"offending_containers_usage", join_texts(usages, ",")}};
  if (has_own_request(*victim.pod, resource)) {
    annotations["offending_pod"] = victim.pod->metadata.name;
    annotations["offending_pod_usage"] = amount_text(resource, victim.usage);
  }
  return annotations;
}

}  // namespace trireme::kubelet
