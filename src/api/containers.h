#pragma once

#include "api/types/corev1.h"

namespace trireme::api {

/// Whether an init container keeps running beside the regular ones.
inline bool is_sidecar(const corev1::Container& container) {
  return container.restart_policy == corev1::kContainerRestartPolicyAlways;
}

/// The regular or init container called `name`; null when there is none.
inline const corev1::Container* find_container(const corev1::Pod& pod, std::string_view name) {
  for (const auto* list : {&pod.spec.containers, &pod.spec.init_containers}) {
    for (const corev1::Container& container : *list) {
      if (container.name == name) return &container;
    }
  }
  return nullptr;
}

/// Calls `visit` with every init, regular and ephemeral container of a PodSpec, which may be const. An ephemeral
/// container is passed as its EphemeralContainerCommon.
template <typename Spec, typename Visit>
void each_container(Spec& spec, const Visit& visit) {
  for (auto& container : spec.init_containers) visit(container);
  for (auto& container : spec.containers) visit(container);
  for (auto& container : spec.ephemeral_containers) visit(container.ephemeral_container_common);
}

}  // namespace trireme::api
