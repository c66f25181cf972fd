#include "scheduler/siblings.h"

#include <algorithm>

#include "api/owners.h"
#include "api/pod_selectors.h"

namespace trireme::scheduler {
namespace {

using api::corev1::Pod;

void add(api::metav1::LabelSelector& into, const api::metav1::LabelSelector& from) {
  // As expressions: a label that a service asks for, too, must keep both values' say.
  for (const auto& [key, value] : from.match_labels) {
    auto& requirement = into.match_expressions.emplace_back();
    requirement.key = key;
    requirement.operator_ = api::metav1::kLabelSelectorOpIn;
    requirement.values = {value};
  }
  into.match_expressions.insert(into.match_expressions.end(), from.match_expressions.begin(),
                                from.match_expressions.end());
}

}  // namespace

SiblingFinder::SiblingFinder(client::InformerFactory& informers)
    : services_(informers.informer<api::corev1::Service>()),
      controllers_(informers.informer<api::corev1::ReplicationController>()),
      replica_sets_(informers.informer<api::appsv1::ReplicaSet>()),
      stateful_sets_(informers.informer<api::appsv1::StatefulSet>()) {
  services_.index_selectors(api::service_selector);
}

api::LabelSelector SiblingFinder::find(const Pod& pod) const {
  const std::string& ns = pod.metadata.namespace_;
  api::metav1::LabelSelector merged;
  for (const auto& service : services_.selecting(ns, pod.metadata.labels)) {
    for (const auto& [key, value] : service->spec.selector) merged.match_labels.insert_or_assign(key, value);
  }
  if (const auto* owner = api::controller_of(pod.metadata)) {
    if (owner->kind == "ReplicationController" && owner->api_version == "v1") {
      const auto controller = controllers_.get(ns, owner->name);
      if (controller) {
        for (const auto& [key, value] : controller->spec.selector) merged.match_labels.insert_or_assign(key, value);
      }
    } else if (owner->kind == "ReplicaSet" && owner->api_version == "apps/v1") {
      const auto set = replica_sets_.get(ns, owner->name);
      if (set && set->spec.selector) add(merged, *set->spec.selector);
    } else if (owner->kind == "StatefulSet" && owner->api_version == "apps/v1") {
      const auto set = stateful_sets_.get(ns, owner->name);
      if (set && set->spec.selector) add(merged, *set->spec.selector);
    }
  }
  if (merged.match_labels.empty() && merged.match_expressions.empty()) return api::LabelSelector::nothing();
  auto parsed = api::LabelSelector::from(merged);
  return parsed.ok() ? std::move(*parsed) : api::LabelSelector::nothing();
}

}  // namespace trireme::scheduler
