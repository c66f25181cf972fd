#include "kubelet/probes/results.h"

namespace trireme::kubelet {

bool container_started(const api::corev1::Container& container, const cri::ContainerStatus& status,
                       const ProbeResults& probes) {
  if (status.state != cri::ContainerState::kRunning) return false;
  return !container.startup_probe || probes.get(status.id, ProbeKind::kStartup) == true;
}

bool container_ready(const api::corev1::Container& container, const cri::ContainerStatus& status,
                     const ProbeResults& probes) {
  if (!container_started(container, status, probes)) return false;
  return !container.readiness_probe || probes.get(status.id, ProbeKind::kReadiness) == true;
}

}  // namespace trireme::kubelet
