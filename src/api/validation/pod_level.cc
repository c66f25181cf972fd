// The resources of a pod as a whole (KEP-2837), and resizing its containers in place (KEP-1287).

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/containers.h"
#include "api/pod_resources.h"
#include "api/validation/equal.h"
#include "api/validation/pod_parts.h"
#include "api/validation/resources.h"

namespace trireme::api::validation {
namespace {

using corev1::Container;

void check_covers(const ResourceList& of_pod, const ResourceList& of_containers, std::string_view what, const Path& at,
                  ErrorList& errors) {
  for (const auto& [name, sum] : of_containers) {
    const auto own = of_pod.find(name);
    if (own == of_pod.end() || own->second >= sum || (what == "limits" && !is_hugepage_resource(name))) continue;
    errors.invalid(at.child(what).key(name), own->second.to_string(),
                   fmt::format("must be greater than or equal to aggregate container {} of {}", what, sum.to_string()));
  }
}

/// A kubelet that resizes reports the resources of each running container.
bool node_can_resize(const corev1::Pod& pod) {
  const auto& statuses = pod.status.container_statuses;
  const auto running = std::ranges::find_if(statuses, [](const auto& each) { return each.state.running.has_value(); });
  return running == statuses.end() || running->resources.has_value();
}

void check_same_order(const std::vector<Container>& updated, const std::vector<Container>& old, std::string_view field,
                      ErrorList& errors) {
  const Path at = Path("spec").child(field);
  if (updated.size() != old.size()) {
    return errors.forbidden(at, fmt::format("{} may not be added or removed on resize", field));
  }
  for (size_t i = 0; i < old.size(); ++i) {
    if (updated[i].name == old[i].name) continue;
    errors.forbidden(at.index(i).child("name"), fmt::format("{} may not be renamed or reordered on resize", field));
  }
}

using corev1::ResourceRequirements;

/// `owner` is "resource" for a container, and "pod-level resource" for the pod.
void check_nothing_removed(const ResourceRequirements& updated, const ResourceRequirements& old, std::string_view owner,
                           const Path& at, ErrorList& errors) {
  const auto check = [&](const ResourceList& now, const ResourceList& before, std::string_view what) {
    if (std::ranges::all_of(before, [&](const auto& each) { return now.contains(each.first); })) return;
    errors.forbidden(at.child("resources", what), fmt::format("{} {} cannot be removed", owner, what));
  };
  check(updated.requests, old.requests, "requests");
  check(updated.limits, old.limits, "limits");
}

bool differs_beyond_compute(ResourceRequirements updated, ResourceRequirements old) {
  for (ResourceRequirements* each : {&updated, &old}) {
    for (const std::string_view name : {corev1::kResourceCPU, corev1::kResourceMemory}) {
      each->limits.erase(name);
      each->requests.erase(name);
    }
  }
  return !semantic_equal(updated, old);
}

bool differs_beyond_compute(Container updated, const Container& old) {
  if (differs_beyond_compute(std::exchange(updated.resources, old.resources), old.resources)) return true;
  return !semantic_equal(updated, old);
}

void check_resized_pod_level(const corev1::PodSpec& updated, const corev1::PodSpec& old, const Path& at,
                             ErrorList& errors) {
  if (!has_pod_level_resources(updated) && !has_pod_level_resources(old)) return;
  if (!updated.resources) return errors.forbidden(at.child("resources"), "pod-level resources cannot be removed");
  const ResourceRequirements before = old.resources.value_or(ResourceRequirements());
  check_nothing_removed(*updated.resources, before, "pod-level resource", at, errors);
  if (differs_beyond_compute(*updated.resources, before))
    errors.forbidden(at, "only cpu and memory resources are mutable at pod-level");
}

void check_resized_init_container(const Container& updated, const Container& old, size_t index, ErrorList& errors) {
  const Path at = Path("spec.initContainers").index(index);
  const bool changed = !semantic_equal(updated, old);
  if (!is_sidecar(old) && !errors.level().has(Feature::kInitContainerResize)) {
    if (changed) errors.forbidden(Path("spec"), "resources for non-sidecar init containers are immutable");
    return;
  }
  check_nothing_removed(updated.resources, old.resources, "resource", at, errors);
  if (differs_beyond_compute(updated, old))
    errors.forbidden(at, "only cpu and memory resources for init or sidecar containers are mutable");
  if (is_sidecar(old) || !changed) return;
  for (const auto& policy : updated.resize_policy) {
    if (policy.restart_policy != corev1::kRestartContainer) continue;
    errors.forbidden(at, "non-sidecar init containers with a resize policy of RestartContainer cannot be resized");
  }
}

}  // namespace

void check_pod_resources(const corev1::PodSpec& spec, const Path& at, ErrorList& errors) {
  if (!spec.resources) return;
  if (spec.os && spec.os->name == corev1::kWindows) return errors.forbidden(at, "may not be set for a windows pod");
  const auto& own = *spec.resources;
  if (!own.claims.empty()) errors.forbidden(at.child("claims"), "claims may not be set for Resources at pod-level");
  check_requirements(own.limits, own.requests, at, errors, check_pod_resource_name);
  check_covers(own.requests, container_requests(spec), "requests", at, errors);
  check_covers(own.limits, container_limits(spec), "limits", at, errors);
  for (size_t i = 0; i < spec.containers.size(); ++i) {
    for (const auto& [name, limit] : spec.containers[i].resources.limits) {
      const auto of_pod = own.limits.find(name);
      if (of_pod == own.limits.end() || limit <= of_pod->second) continue;
      errors.invalid(at.child("containers").index(i).key(name).child("limits"), limit.to_string(),
                     fmt::format("must be less than or equal to pod limits of {}", of_pod->second.to_string()));
    }
  }
}

void check_resized_containers(const corev1::Pod& updated, const corev1::Pod& old, ErrorList& errors) {
  const Path spec("spec");
  const std::string_view before = old.status.qos_class.empty() ? qos_class(old.spec) : old.status.qos_class;
  if (before != qos_class(updated.spec)) {
    errors.invalid(spec, updated.status.qos_class, "Pod QOS Class may not change as a result of resizing");
  }
  if (!node_can_resize(old)) errors.forbidden(spec, "Pod running on node without support for resize");
  check_resized_pod_level(updated.spec, old.spec, spec, errors);
  const size_t earlier = errors.size();
  check_same_order(updated.spec.containers, old.spec.containers, "containers", errors);
  check_same_order(updated.spec.init_containers, old.spec.init_containers, "initContainers", errors);
  if (errors.size() > earlier) return;
  for (size_t i = 0; i < old.spec.init_containers.size(); ++i) {
    check_resized_init_container(updated.spec.init_containers[i], old.spec.init_containers[i], i, errors);
  }
  for (size_t i = 0; i < old.spec.containers.size(); ++i) {
    check_nothing_removed(updated.spec.containers[i].resources, old.spec.containers[i].resources, "resource",
                          spec.child("containers").index(i), errors);
    if (differs_beyond_compute(updated.spec.containers[i], old.spec.containers[i])) {
      errors.forbidden(spec, "only cpu and memory resources are mutable");
    }
  }
}

}  // namespace trireme::api::validation
