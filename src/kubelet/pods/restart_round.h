#pragma once

#include <cstdint>
#include <vector>

#include "api/types/corev1.h"
#include "kubelet/cri/runtime_pod.h"

namespace trireme::kubelet {

/// The restart rule RestartAllContainers divides a pod's life into rounds, counted from 0. Each container carries the
/// number of its round, and an exit that matches such a rule begins the next round. So the runtime alone has all that
/// is needed to continue a restart, also after the kubelet's own.
class RestartRound {
 public:
  RestartRound(const api::corev1::Pod& pod, const RuntimePod& runtime);

  uint32_t number() const { return number_; }
  /// Whether a regular or init container is of an earlier round. It has to run again, whatever its exit code.
  bool is_outdated(const cri::ContainerStatus* container) const;
  /// The outdated containers that still run. Nothing starts before they have ended.
  const std::vector<const cri::ContainerStatus*>& still_running() const { return still_running_; }

 private:
  uint32_t number_ = 0;
  std::vector<const cri::ContainerStatus*> still_running_;
};

}  // namespace trireme::kubelet
