#include "kubelet/pods/resize.h"

#include <algorithm>

#include "api/conditions.h"
#include "api/pod_resources.h"
#include "api/validation/equal.h"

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

bool same_resources(const Pod& a, const Pod& b) {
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
  each_resizable(reported, [&](Container& container) {
    const auto* status = api::find_container_status(pod->status, container.name);
    if (status != nullptr && status->resources) container.resources = *status->resources;
  });
  return with_resources_of(pod, reported);
}

void track_containers(const Pod& pod, const RuntimePod& runtime, AppliedResources& applied) {
  AppliedResources current;
  each_resizable(pod, [&](const Container& container) {
    const cri::ContainerStatus* running = running_container(runtime, container.name);
    if (running == nullptr) return;
    if (auto known = applied.extract(running->id)) return void(current.insert(std::move(known)));
    const auto* status = api::find_container_status(pod.status, container.name);
    const bool reported = status != nullptr && status->resources && status->container_id.ends_with(running->id);
    current.emplace(running->id, reported ? *status->resources : container.resources);
  });
  applied = std::move(current);
}

std::vector<ContainerResize> plan_resize(const Pod& pod, const RuntimePod& runtime, const AppliedResources& applied) {
  std::vector<ContainerResize> plan;
  each_resizable(pod, [&](const Container& container) {
    const cri::ContainerStatus* running = running_container(runtime, container.name);
    const auto has = running != nullptr ? applied.find(running->id) : applied.end();
    if (has == applied.end() || api::validation::semantic_equal(has->second, container.resources)) return;
    const bool restart = std::ranges::any_of(container.resize_policy, [&](const auto& policy) {
      return policy.restart_policy == api::corev1::kRestartContainer &&
             differs_in(policy.resource_name, has->second, container.resources);
    });
    const bool grows = std::ranges::all_of(container.resources.limits, [&](const auto& limit) {
      return has->second.limits.contains(limit.first) && has->second.limits.get(limit.first) <= limit.second;
    });
    plan.push_back({&container, running->id, restart, grows});
  });
  std::ranges::stable_sort(plan, {}, &ContainerResize::grows);
  return plan;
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
  });
  std::erase_if(status.conditions, [](const auto& each) {
    return each.type == api::corev1::kPodResizePending || each.type == api::corev1::kPodResizeInProgress;
  });
  if (state.pending) add_resize_condition(allocated, api::corev1::kPodResizePending, *state.pending, now, status);
  if (plan_resize(allocated, runtime, state.applied).empty()) return;
  const PodFailure why{std::string(state.error.empty() ? "" : api::corev1::kPodReasonError), state.error};
  add_resize_condition(allocated, api::corev1::kPodResizeInProgress, why, now, status);
}

}  // namespace trireme::kubelet
