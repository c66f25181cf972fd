#include "kubelet/eviction/ranking.h"

#include <fmt/format.h>

#include <tuple>

#include "api/containers.h"
#include "api/pod_resources.h"
#include "kubelet/spec/environment.h"
#include "kubelet/spec/priority.h"

namespace trireme::kubelet {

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
  const bool in_bytes = resource == "memory" || resource == "ephemeral-storage";
  const auto text = [&](uint64_t amount) {
    if (!in_bytes) return std::to_string(amount);
    return Quantity::of(static_cast<int64_t>(amount / 1024 * 1024), Quantity::Format::kBinarySi).to_string();
  };
  std::string message = fmt::format("The node was low on resource: {}. Threshold quantity: {}, available: {}. ",
                                    resource, text(breach.threshold), text(breach.available));
  if (const auto& own = victim.pod->spec.resources; own && resource == "memory" && own->requests.contains(resource)) {
    message +=
        fmt::format("Pod {} was using {}, request is {}, has larger consumption of {}. ", victim.pod->metadata.name,
                    text(victim.usage), own->requests.get(resource).to_string(), resource);
  }
  for (const auto& [name, usage] : victim.containers) {
    const api::corev1::Container* container = api::find_container(*victim.pod, name);
    const Quantity request = container == nullptr ? Quantity() : container->resources.requests.get(resource);
    if (std::cmp_less_equal(usage, int64_t{request.value()})) continue;
    message += fmt::format("Container {} was using {}, request is {}, has larger consumption of {}. ", name,
                           text(usage), request.to_string(), resource);
  }
  return message;
}

}  // namespace trireme::kubelet
