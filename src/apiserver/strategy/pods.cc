#include "apiserver/strategy/pods.h"

#include <algorithm>

#include "api/conditions.h"
#include "api/pod_resources.h"
#include "api/validation/equal.h"
#include "apiserver/strategy/app_armor.h"

namespace trireme::apiserver::strategy {
namespace {

using api::corev1::Container;
using api::corev1::Pod;

/// Adds a requirement for each of `keys` that the pod has as a label (KEP-3633, KEP-3243).
void merge_label_keys(Box<api::metav1::LabelSelector>& selector, const std::vector<std::string>& keys,
                      std::string_view op, const Pod& pod) {
  if (!selector) return;
  for (const auto& key : keys) {
    const auto label = pod.metadata.labels.find(key);
    if (label == pod.metadata.labels.end()) continue;
    auto& requirement = selector->match_expressions.emplace_back();
    requirement.key = key;
    requirement.operator_ = op;
    requirement.values = {label->second};
  }
}

template <typename PodAffinity>
void merge_affinity_keys(Box<PodAffinity>& affinity, const Pod& pod) {
  if (!affinity) return;
  const auto merge = [&](api::corev1::PodAffinityTerm& term) {
    merge_label_keys(term.label_selector, term.match_label_keys, "In", pod);
    merge_label_keys(term.label_selector, term.mismatch_label_keys, "NotIn", pod);
  };
  for (auto& term : affinity->required_during_scheduling_ignored_during_execution) merge(term);
  for (auto& term : affinity->preferred_during_scheduling_ignored_during_execution) merge(term.pod_affinity_term);
}

/// The stored pod under the identity and version of the request.
Pod stored_for(const Pod& updated, const Pod& old) {
  Pod merged = old;
  merged.metadata.name = updated.metadata.name;
  merged.metadata.uid = updated.metadata.uid;
  merged.metadata.resource_version = updated.metadata.resource_version;
  merged.metadata.managed_fields = updated.metadata.managed_fields;
  return merged;
}

/// Containers with other names than the stored ones are taken as they are, so that validation refuses them.
void take_resources(std::vector<Container>& stored, const std::vector<Container>& wanted) {
  if (!std::ranges::equal(stored, wanted, {}, &Container::name, &Container::name)) {
    stored = wanted;
    return;
  }
  for (size_t i = 0; i < stored.size(); ++i) {
    stored[i].resources = wanted[i].resources;
    stored[i].resize_policy = wanted[i].resize_policy;
  }
}

}  // namespace

void prepare_new_pod(Pod& pod, WallTime now, api::Level level) {
  if (level.has(api::Feature::kPodGeneration)) pod.metadata.generation = 1;
  sync_app_armor(pod, /*annotate=*/!level.has(api::Feature::kNoAppArmorAnnotations));
  pod.status.phase = api::corev1::kPodPending;
  pod.status.qos_class = api::qos_class(pod.spec);
  if (pod.spec.affinity) {
    merge_affinity_keys(pod.spec.affinity->pod_affinity, pod);
    merge_affinity_keys(pod.spec.affinity->pod_anti_affinity, pod);
  }
  if (level.has(api::Feature::kSpreadSelectorMerge)) {
    for (auto& spread : pod.spec.topology_spread_constraints)
      merge_label_keys(spread.label_selector, spread.match_label_keys, "In", pod);
  }
  if (!pod.spec.scheduling_gates.empty()) {
    auto& condition = pod.status.conditions.emplace_back();
    condition.type = api::corev1::kPodScheduled;
    condition.status = api::corev1::kConditionFalse;
    condition.last_transition_time = api::Time(now);
    condition.reason = api::corev1::kPodReasonSchedulingGated;
    condition.message = "Scheduling is blocked due to non-empty scheduling gates";
  }
}

void count_generation(Pod& updated, const Pod& old, api::Level level) {
  if (level.has(api::Feature::kPodGeneration) && !api::validation::semantic_equal(updated.spec, old.spec)) {
    updated.metadata.generation = Saturating(old.metadata.generation) + 1;
  }
}

void prepare_pod_status(Pod& updated, const Pod& old, WallTime) {
  updated.metadata.owner_references = old.metadata.owner_references;
  updated.metadata.deletion_timestamp = old.metadata.deletion_timestamp;
  if (updated.status.qos_class.empty()) updated.status.qos_class = old.status.qos_class;
  if (updated.status.observed_generation == 0) updated.status.observed_generation = old.status.observed_generation;
  for (auto& condition : updated.status.conditions) {
    const auto* before = api::find_condition(old.status.conditions, condition.type);
    if (condition.observed_generation == 0 && before != nullptr)
      condition.observed_generation = before->observed_generation;
  }
}

void prepare_ephemeral_containers(Pod& updated, const Pod& old) {
  Pod merged = stored_for(updated, old);
  merged.spec.ephemeral_containers = updated.spec.ephemeral_containers;
  updated = std::move(merged);
}

void prepare_resize(Pod& updated, const Pod& old, api::Level level) {
  if (updated.spec.containers.size() != old.spec.containers.size() ||
      updated.spec.init_containers.size() != old.spec.init_containers.size())
    return;  // Validation refuses the pod as it was sent.
  Pod merged = stored_for(updated, old);
  take_resources(merged.spec.containers, updated.spec.containers);
  take_resources(merged.spec.init_containers, updated.spec.init_containers);
  if (level.has(api::Feature::kPodLevelResize)) merged.spec.resources = updated.spec.resources;
  updated = std::move(merged);
}

}  // namespace trireme::apiserver::strategy
