#pragma once

#include <stop_token>
#include <vector>

#include "kubelet/options.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// The stages of a graceful shutdown by ascending priority; none when it is switched off.
/// https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/
std::vector<ShutdownStage> shutdown_stages(const KubeletOptions& options);

/// Ends the pods stage by stage. Returns when all have ended or used up their time.
void end_pods_for_shutdown(PodManager& pods, const std::vector<ShutdownStage>& stages, Clock& clock,
                           const std::stop_token& stop);

/// See Kubelet::stop_containers.
void stop_containers_for_shutdown(PodManager& pods, Clock& clock);

/// Delays each shutdown of the machine until the pods have ended; returns at `stop`. `on_change` is called when
/// `pods.shuts_down()` has changed.
void follow_shutdowns(NodeServices& node, PodManager& pods, const std::function<void()>& on_change,
                      const std::stop_token& stop);

}  // namespace trireme::kubelet
