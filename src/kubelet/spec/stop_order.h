#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "api/containers.h"
#include "api/pod_references.h"
#include "api/types/corev1.h"

/// The order in which all pods of a node stop. The kubelet notes it on each container, because commands stop pods while
/// no API server runs.
namespace trireme::kubelet::stop_order {

inline constexpr const char* kRoleAnnotation = "trireme.io/stop-role";
inline constexpr const char* kTurnAnnotation = "trireme.io/stop-turn";

/// A role says what a pod is to the other pods of its node. That of an ordinary pod is empty.
inline constexpr std::string_view kDriver = "driver";  ///< It mounts volumes for them.
inline constexpr std::string_view kSystem = "system";
inline constexpr std::string_view kClaimant = "claimant";  ///< It uses a PersistentVolumeClaim.

inline std::string_view role_of(const api::corev1::Pod& pod) {
  bool is_privileged = false;
  for (const api::corev1::Container& container : pod.spec.containers) {
    if (std::ranges::count(container.volume_mounts, "Bidirectional", &api::corev1::VolumeMount::mount_propagation) > 0)
      return kDriver;
    if (container.security_context && container.security_context->privileged.value_or(false)) is_privileged = true;
  }
  const std::string& priority = pod.spec.priority_class_name;
  if (priority == "system-node-critical") return kSystem;
  if (!api::claims_used_by(pod).empty()) return kClaimant;
  return is_privileged || pod.spec.host_network || priority == "system-cluster-critical" ? kSystem : "";
}

/// Containers stop by ascending turn: 0 for all but sidecars, which follow from the last to the first.
inline size_t turn_of(const api::corev1::Pod& pod, const std::string& container) {
  const auto& inits = pod.spec.init_containers;
  const auto found = std::ranges::find(inits, container, &api::corev1::Container::name);
  return found != inits.end() && api::is_sidecar(*found) ? static_cast<size_t>(inits.end() - found) : 0;
}

/// Divides a node's pods into two stages, once all were added.
class Stages {
 public:
  /// A storage system has more pods than its CSI driver, such as Longhorn's engines, so its whole namespace counts.
  void add(const std::string& ns, std::string_view role) {
    if (role == kDriver) system_namespaces_.insert(ns);
  }
  /// Whether other pods may need this one for their volumes or their network until they have ended.
  bool is_last(const std::string& ns, std::string_view role) const {
    return role == kSystem || (role != kClaimant && system_namespaces_.contains(ns));
  }

 private:
  std::set<std::string> system_namespaces_ = {"kube-system"};
};

}  // namespace trireme::kubelet::stop_order
