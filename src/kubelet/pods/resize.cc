#include "kubelet/pods/resize.h"

#include <algorithm>
#include <tuple>

#include "api/conditions.h"
#include "api/pod_resources.h"
#include "api/validation/equal.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::Pod;
using api::corev1::ResourceRequirements;

template <typename P, typename Visit>
void each_resizable(P& pod, const Visit& visit) {
  for (auto& container : pod.spec.init_containers) visit(container);
  for (auto& container : pod.spec.containers) visit(container);
}

const cri::ContainerStatus* running_container(const RuntimePod& runtime, const std::string& name) {
  const cri::ContainerStatus* latest = runtime.latest(name);
  return latest != nullptr && latest->state == cri::ContainerState::kRunning ? latest : nullptr;
}

bool differs_in(std::string_view name, const ResourceRequirements& a, const ResourceRequirements& b) {
  return a.requests.get(name) != b.requests.get(name) || a.limits.get(name) != b.limits.get(name);
}

void add_resize_condition(const Pod& pod, std::string_view type, const PodFailure& why, WallTime now,
                          api::corev1::PodStatus& status) {
  const auto* before = api::find_condition(pod.status.conditions, type);
  auto& condition = status.conditions.emplace_back();
  condition.type = type;
  condition.status = api::corev1::kConditionTrue;
  condition.reason = why.reason;
  condition.message = why.message;
  condition.observed_generation = pod.metadata.generation;
  condition.last_transition_time = before != nullptr ? before->last_transition_time : api::Time(now);
}

const std::string kPodLevel;

ResourceRequirements pod_level_of(const Pod& pod) { return pod.spec.resources.value_or(ResourceRequirements()); }

/// The pod's own resources with the amounts that its status reports.
ResourceRequirements reported_pod_level(const Pod& pod) {
  ResourceRequirements resources = pod_level_of(pod);
  if (!pod.status.resources) return resources;
  for (auto& [name, amount] : resources.requests) amount = pod.status.resources->requests.get(name, amount);
  for (auto& [name, amount] : resources.limits) amount = pod.status.resources->limits.get(name, amount);
  return resources;
}

ResourceRequirements with_pod_limits(ResourceRequirements own, const ResourceRequirements& of_pod) {
  for (const auto& [name, limit] : of_pod.limits) own.limits.emplace(name, limit);
  return own;
}

/// The resources of the pod's control group, without its overhead.
ResourceRequirements pod_totals(const Pod& pod, const ResourceRequirements& pod_level) {
  ResourceRequirements totals;
  totals.requests = api::container_requests(pod.spec);
  for (const auto& [name, amount] : pod_level.requests) totals.requests.insert_or_assign(name, amount);
  totals.limits = pod_level.limits;
  for (const auto& [name, amount] : api::container_limits(pod.spec)) {
    bool all_limited = true;
    each_resizable(
        pod, [&, &resource = name](const Container& each) { all_limited &= each.resources.limits.contains(resource); });
    if (all_limited) totals.limits.emplace(name, amount);
  }
  return totals;
}

bool same_resources(const Pod& a, const Pod& b) {
  if ((a.spec.resources || b.spec.resources) && !api::validation::semantic_equal(pod_level_of(a), pod_level_of(b)))
    return false;
  const auto same = [](const Container& x, const Container& y) {
    return api::validation::semantic_equal(x.resources, y.resources);
  };
  return std::ranges::equal(a.spec.containers, b.spec.containers, same) &&
         std::ranges::equal(a.spec.init_containers, b.spec.init_containers, same);
}

}  // namespace

std::shared_ptr<const Pod> with_resources_of(const std::shared_ptr<const Pod>& pod, const Pod& allocated) {
  if (same_resources(*pod, allocated)) return pod;
  auto copy = std::make_shared<Pod>(*pod);
  copy->spec.resources = allocated.spec.resources;
  each_resizable(*copy, [&](Container& container) {
    each_resizable(allocated, [&](const Container& earlier) {
      if (earlier.name == container.name) container.resources = earlier.resources;
    });
  });
  return copy;
}

std::shared_ptr<const Pod> with_reported_resources(const std::shared_ptr<const Pod>& pod) {
  if (pod->status.container_statuses.empty()) return pod;
  Pod reported = *pod;
  if (pod->spec.resources) reported.spec.resources = reported_pod_level(*pod);
  each_resizable(reported, [&](Container& container) {
    const auto* status = api::find_container_status(pod->status, container.name);
    if (status != nullptr && status->resources) container.resources = *status->resources;
  });
  return with_resources_of(pod, reported);
}

void track_containers(const Pod& pod, const RuntimePod& runtime, AppliedResources& applied) {
  AppliedResources current;
  const bool tracked = applied.contains(kPodLevel);
  if (!runtime.any_running()) {
    note_pod_level_applied(pod, current);
  } else {
    current[kPodLevel] = tracked ? applied[kPodLevel] : reported_pod_level(pod);
  }
  each_resizable(pod, [&](const Container& container) {
    const cri::ContainerStatus* running = running_container(runtime, container.name);
    if (running == nullptr) return;
    if (auto known = applied.extract(running->id)) return void(current.insert(std::move(known)));
    const auto* status = api::find_container_status(pod.status, container.name);
    const bool reported = status != nullptr && status->resources && status->container_id.ends_with(running->id);
    current.emplace(running->id, reported ? with_pod_limits(*status->resources, current[kPodLevel])
                                          : wanted_resources(pod, container));
  });
  applied = std::move(current);
}

std::vector<ContainerResize> plan_resize(const Pod& pod, const RuntimePod& runtime, const AppliedResources& applied) {
  std::vector<ContainerResize> plan;
  each_resizable(pod, [&](const Container& container) {
    const cri::ContainerStatus* running = running_container(runtime, container.name);
    const auto has = running != nullptr ? applied.find(running->id) : applied.end();
    if (has == applied.end()) return;
    const ResourceRequirements wanted = wanted_resources(pod, container);
    if (api::validation::semantic_equal(has->second, wanted)) return;
    const bool restart = std::ranges::any_of(container.resize_policy, [&](const auto& policy) {
      return policy.restart_policy == api::corev1::kRestartContainer &&
             differs_in(policy.resource_name, has->second, wanted);
    });
    const bool grows = std::ranges::all_of(wanted.limits, [&](const auto& limit) {
      return has->second.limits.contains(limit.first) && has->second.limits.get(limit.first) <= limit.second;
    });
    plan.push_back({&container, running->id, restart, grows});
  });
  std::ranges::stable_sort(plan, {}, &ContainerResize::grows);
  return plan;
}

ResourceRequirements wanted_resources(const Pod& pod, const Container& container) {
  return pod.spec.resources ? with_pod_limits(container.resources, *pod.spec.resources) : container.resources;
}

bool pod_level_differs(const Pod& pod, const AppliedResources& applied) {
  const auto has = applied.find(kPodLevel);
  return has != applied.end() && !api::validation::semantic_equal(has->second, pod_level_of(pod));
}

void note_pod_level_applied(const Pod& pod, AppliedResources& applied) { applied[kPodLevel] = pod_level_of(pod); }

bool is_granted_before(const WantedResize& a, const WantedResize& b) {
  const auto rank = [](const WantedResize& resize) {
    const Pod& pod = *resize.desired;
    const bool grows = std::ranges::any_of(api::pod_requests(pod.spec),
                                           [has = api::pod_requests(resize.allocated->spec)](const auto& each) {
                                             return each.second > has.get(each.first);
                                           });
    const auto* pending = api::find_condition(pod.status.conditions, api::corev1::kPodResizePending);
    return std::tuple(grows, -int64_t{pod.spec.priority.value_or(0)}, qos_class(pod) != QosClass::kGuaranteed,
                      pending != nullptr ? pending->last_transition_time.wall() : WallTime::max());
  };
  return rank(a) < rank(b);
}

void report_resize(const Pod& allocated, const RuntimePod& runtime, const ResizeState& state, WallTime now,
                   api::corev1::PodStatus& status) {
  each_resizable(allocated, [&](const Container& container) {
    auto* own = const_cast<api::corev1::ContainerStatus*>(api::find_container_status(status, container.name));
    if (own == nullptr || own->container_id.empty()) return;
    const cri::ContainerStatus* running = running_container(runtime, container.name);
    const auto has = running != nullptr ? state.applied.find(running->id) : state.applied.end();
    own->allocated_resources = container.resources.requests;
    own->resources = has != state.applied.end() ? has->second : container.resources;
    if (!allocated.spec.resources) return;
    for (const auto& [name, limit] : allocated.spec.resources->limits) {
      if (!container.resources.limits.contains(name)) own->resources->limits.erase(name);
    }
  });
  const bool pod_level_pending = pod_level_differs(allocated, state.applied);
  if (!status.container_statuses.empty()) {
    status.allocated_resources = api::pod_requests(allocated.spec);
    status.resources = pod_totals(allocated, pod_level_pending ? state.applied.at(kPodLevel) : pod_level_of(allocated));
  }
  std::erase_if(status.conditions, [](const auto& each) {
    return each.type == api::corev1::kPodResizePending || each.type == api::corev1::kPodResizeInProgress;
  });
  if (state.pending) add_resize_condition(allocated, api::corev1::kPodResizePending, *state.pending, now, status);
  if (!pod_level_pending && plan_resize(allocated, runtime, state.applied).empty()) return;
  const PodFailure why{std::string(state.error.empty() ? "" : api::corev1::kPodReasonError), state.error};
  add_resize_condition(allocated, api::corev1::kPodResizeInProgress, why, now, status);
}

}  // namespace trireme::kubelet
