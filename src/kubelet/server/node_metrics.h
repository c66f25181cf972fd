#pragma once

#include <string>

#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// /metrics: what the kubelet has counted, its pods and containers, how full persistent volumes are, and the process.
std::string node_metrics(NodeServices& node, PodManager& pods, WallTime started);

}  // namespace trireme::kubelet
