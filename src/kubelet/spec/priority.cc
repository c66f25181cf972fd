#include "kubelet/spec/priority.h"

#include "kubelet/cri/labels.h"

namespace trireme::kubelet {

int32_t priority_of(const api::corev1::Pod& pod) {
  // No admission plugin has resolved the class of a static pod.
  const bool has_system_class = is_static(pod) && pod.spec.priority_class_name.starts_with("system-");
  return pod.spec.priority.value_or(has_system_class ? kCriticalPriority : 0);
}

bool is_static(const api::corev1::Pod& pod) {
  // Any client can write the annotation, but an object from the API always has a version.
  return pod.metadata.resource_version.empty() && pod.metadata.annotations.get(labels::kConfigSource) == "file";
}

bool is_critical(const api::corev1::Pod& pod) { return is_static(pod) || priority_of(pod) >= kCriticalPriority; }

}  // namespace trireme::kubelet
