// What a write to a pod's status may contain.

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "api/names.h"
#include "api/pod_resources.h"
#include "api/resource_claims.h"
#include "api/restart_rules.h"
#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "api/validation/shown_json.h"

namespace trireme::api::validation {
namespace {

/// A container that has ended for good stays terminated. `containers` is empty for ephemeral containers.
void check_transitions(const std::vector<corev1::ContainerStatus>& updated,
                       const std::vector<corev1::ContainerStatus>& old,
                       const std::vector<corev1::Container>& containers, std::string_view pod_policy, const Path& at,
                       ErrorList& errors) {
  static const corev1::Container kWithoutPolicy;
  for (size_t i = 0; i < old.size(); ++i) {
    if (!old[i].state.terminated) continue;
    const auto container = std::ranges::find(containers, old[i].name, &corev1::Container::name);
    const int32_t exit_code = old[i].state.terminated->exit_code;
    if (after_exit(container != containers.end() ? *container : kWithoutPolicy, pod_policy, exit_code) !=
        AfterExit::kNothing)
      continue;
    for (const auto& now : updated) {
      if (now.name == old[i].name && !now.state.terminated) {
        errors.forbidden(at.index(i).child("state"), "may not be transitioned to non-terminated state");
      }
    }
  }
}

/// The addresses of a status. Upstream looks for repetitions before the families in one list, and after in the other.
template <typename Address>
void check_addresses(const std::vector<Address>& addresses, const Path& at, ErrorList& errors) {
  for (size_t i = 0; i < addresses.size(); ++i) check_ip(addresses[i].ip, at.index(i), errors);
  if (addresses.size() < 2) return;
  const auto broken =
      std::ranges::find_if(addresses, [](const Address& address) { return !api::check_ip(address.ip).empty(); });
  if (broken != addresses.end()) {
    errors.internal(at, fmt::format("failed to check for dual stack with error:invalid IP[{}]: {}",
                                    broken - addresses.begin(), broken->ip));
  }
  const auto v6 = std::ranges::count_if(addresses, [](const Address& address) { return is_ipv6(address.ip); });
  if (addresses.size() > 2 || v6 != 1 || broken != addresses.end()) {
    errors.invalid(at, shown_json(addresses), "may specify no more than one IP for each IP family");
  }
}

void check_observed(int64_t generation, const Path& at, ErrorList& errors) {
  if (generation < 0) errors.invalid(at.child("observedGeneration"), generation, "must be a non-negative integer");
}

void check_claim_statuses(const corev1::Pod& pod, const Path& at, ErrorList& errors) {
  std::set<std::string_view> names;
  const auto& statuses = pod.status.resource_claim_statuses;
  for (size_t i = 0; i < statuses.size(); ++i) {
    const Path path = at.index(i).child("name");
    const std::string& name = statuses[i].name;
    if (!std::ranges::count(pod.spec.resource_claims, name, &corev1::PodResourceClaim::name)) {
      errors.invalid(path, name, "must match the name of an entry in `spec.resourceClaims`");
    }
    if (!names.insert(name).second) errors.duplicate(path, name);
    if (statuses[i].resource_claim_name) {
      const bool is_reworded = errors.level().has(Feature::kRewordedErrors);
      check_name(NameRule::kSubdomain, *statuses[i].resource_claim_name,
                 is_reworded ? at.index(i).child("resourceClaimName") : path, errors);
    }
  }
}

/// The user of a container's first process, as the kubelet reports it.
void check_status_user(const corev1::ContainerStatus& status, bool windows, const Path& at, ErrorList& errors) {
  if (!status.user || !status.user->linux) return;
  if (windows) return errors.forbidden(at.child("linux"), "cannot be set for a windows pod");
  const auto& user = *status.user->linux;
  auto check_id = [&](int64_t id, const Path& path) {
    if (id < 0 || id > INT32_MAX) errors.invalid(path, id, "must be between 0 and 2147483647, inclusive");
  };
  check_id(user.uid, at.child("linux", "uid"));
  check_id(user.gid, at.child("linux", "gid"));
  for (size_t i = 0; i < user.supplemental_groups.size(); ++i) {
    check_id(user.supplemental_groups[i], at.child("linux", "supplementalGroups").index(i));
  }
}

const corev1::Container* container_named(const corev1::PodSpec& spec, std::string_view name) {
  for (const auto* list : {&spec.containers, &spec.init_containers}) {
    const auto found = std::ranges::find(*list, name, &corev1::Container::name);
    if (found != list->end()) return &*found;
  }
  return nullptr;
}

void check_extended_claim_status(const corev1::Pod& pod, const Path& at, ErrorList& errors) {
  const auto& status = pod.status.extended_resource_claim_status;
  if (!status) return;
  if (status->request_mappings.empty())
    errors.required(at.child("requestMappings"), "at least one request mapping is required");
  std::set<std::array<std::string_view, 3>> seen;
  for (size_t i = 0; i < status->request_mappings.size(); ++i) {
    const auto& mapping = status->request_mappings[i];
    const Path path = at.child("requestMappings").index(i);
    const corev1::Container* container = container_named(pod.spec, mapping.container_name);
    if (container == nullptr) {
      errors.invalid(path.child("containerName"), mapping.container_name,
                     "must match the name of an entry in spec.initContainers.name or spec.containers.name");
    } else if (!container->resources.requests.contains(mapping.resource_name)) {
      errors.invalid(path.child("resourceName"), mapping.resource_name,
                     "must match the extended resource name of an entry in spec.initContainers.resources.requests or "
                     "spec.containers.resources.requests");
    }
    check_dns_label(mapping.request_name, at.child("requestName"), errors);
    if (seen.insert({mapping.container_name, mapping.resource_name, mapping.request_name}).second) continue;
    errors.duplicate(path.child("containerName"), mapping.container_name);
    errors.duplicate(path.child("resourceName"), mapping.resource_name);
    errors.duplicate(path.child("requestName"), mapping.request_name);
  }
  if (status->resource_claim_name.empty()) return errors.required(at.child("resourceClaimName"));
  check_name(NameRule::kSubdomain, status->resource_claim_name, at.child("resourceClaimName"), errors);
}

void check_allocated_resource_name(const std::string& name, const corev1::Container& container, const Path& at,
                                   ErrorList& errors) {
  const auto is_named = [&](const corev1::ResourceClaim& claim) { return claim_status_name(claim) == name; };
  if (!name.starts_with("claim:")) {
    if (!container.resources.requests.contains(name))
      errors.invalid(at, name, "must match one of the container's resource requests");
  } else if (std::ranges::none_of(container.resources.claims, is_named)) {
    errors.invalid(at, name,
                   "must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or "
                   "'claim:<claimName>' if request is empty");
  }
}

/// The health of a container's devices.
void check_resource_health(const corev1::ContainerStatus& status, const corev1::PodSpec& spec, const Path& at,
                           ErrorList& errors) {
  const corev1::Container* container = container_named(spec, status.name);
  for (size_t i = 0; i < status.allocated_resources_status.size(); ++i) {
    const corev1::ResourceStatus& resource = status.allocated_resources_status[i];
    if (container != nullptr)
      check_allocated_resource_name(resource.name, *container, at.index(i).child("name"), errors);
    std::set<std::string_view> ids;
    for (size_t j = 0; j < resource.resources.size(); ++j) {
      const corev1::ResourceHealth& device = resource.resources[j];
      const Path path = at.index(i).child("resources").index(j);
      check_listed(device.health, {"Healthy", "Unhealthy", "Unknown"}, path.child("health"), errors);
      if (device.message && device.message->empty())
        errors.required(path.child("message"), "must be non-empty if specified");
      if (device.message && device.message->size() > corev1::kResourceHealthMessageMaxLength)
        errors.too_long(path.child("message"), corev1::kResourceHealthMessageMaxLength);
      if (!ids.insert(device.resource_id).second) errors.duplicate(path.child("resourceID"), device.resource_id);
    }
  }
}

/// What kubelets report of containers, beside their states.
void check_container_reports(const corev1::Pod& pod, const Path& at, ErrorList& errors) {
  const std::pair<const std::vector<corev1::ContainerStatus>&, Path> lists[] = {
      {pod.status.container_statuses, at.child("containerStatuses")},
      {pod.status.init_container_statuses, at.child("initContainerStatuses")},
      {pod.status.ephemeral_container_statuses, at.child("ephemeralContainerStatuses")}};
  const bool windows = pod.spec.os && pod.spec.os->name == corev1::kWindows;
  for (const auto& [statuses, path] : lists) {
    for (size_t i = 0; i < statuses.size(); ++i) {
      check_status_user(statuses[i], windows, path.index(i).child("user"), errors);
      const Path health = path.index(i).child("allocatedResourcesStatus");
      if (&statuses != &pod.status.ephemeral_container_statuses) {
        check_resource_health(statuses[i], pod.spec, health, errors);
      } else if (!statuses[i].allocated_resources_status.empty()) {
        errors.forbidden(health, "must not be specified in container status");
      }
    }
  }
}

}  // namespace

void check_pod_status(const corev1::Pod& updated, const corev1::Pod& old, ErrorList& errors) {
  const Path status("status");
  for (size_t i = 0; i < updated.status.conditions.size(); ++i) {
    const std::string& type = updated.status.conditions[i].type;
    const Path path = status.child("conditions").index(i);
    check_observed(updated.status.conditions[i].observed_generation, path, errors);
    if (type == "PodScheduled" || type == "Ready" || type == "Initialized") continue;
    check_qualified_name(type, path.child("Type"), errors);
  }
  check_observed(updated.status.observed_generation, status, errors);
  if (updated.spec.node_name != old.spec.node_name) {
    errors.forbidden(status.child("nodeName"), "may not be changed directly");
  }
  const std::string& nominated = updated.status.nominated_node_name;
  if (nominated != old.status.nominated_node_name && !nominated.empty()) {
    check_name(NameRule::kSubdomain, nominated, status.child("nominatedNodeName"), errors);
    if (!old.spec.node_name.empty() && errors.level().has(Feature::kClearedNomination)) {
      errors.forbidden(status.child("nominatedNodeName"), "may not be set on pods that are already bound to a node");
    }
  }
  // Earlier releases stored a class that they had computed before admission plugins set resources: a kubelet's report
  // puts it right.
  if (!old.status.qos_class.empty() && updated.status.qos_class != qos_class(old.spec)) {
    check_immutable(updated.status.qos_class, old.status.qos_class, status.child("qosClass"), errors);
  }
  if (!can_restart_all(old.spec)) {
    check_transitions(updated.status.container_statuses, old.status.container_statuses, old.spec.containers,
                      old.spec.restart_policy, status.child("containerStatuses"), errors);
    check_transitions(updated.status.init_container_statuses, old.status.init_container_statuses,
                      old.spec.init_containers, old.spec.restart_policy, status.child("initContainerStatuses"), errors);
  }
  check_transitions(updated.status.ephemeral_container_statuses, old.status.ephemeral_container_statuses, {},
                    corev1::kRestartPolicyNever, status.child("ephemeralContainerStatuses"), errors);
  check_claim_statuses(updated, status.child("resourceClaimStatuses"), errors);
  check_extended_claim_status(updated, status.child("extendedResourceClaimStatus"), errors);
  check_addresses(updated.status.pod_ips, status.child("podIPs"), errors);
  if (!updated.status.host_ips.empty() && updated.status.host_ip != updated.status.host_ips[0].ip) {
    errors.invalid(status.child("hostIPs").index(0).child("ip"), updated.status.host_ips[0].ip,
                   "must be equal to `hostIP`");
  }
  check_addresses(updated.status.host_ips, status.child("hostIPs"), errors);
  check_container_reports(updated, status, errors);
}

}  // namespace trireme::api::validation
