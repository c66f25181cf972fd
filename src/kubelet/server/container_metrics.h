#pragma once

#include <string>

#include "base/result.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// /metrics/cadvisor: the series of cAdvisor that dashboards and alerts use, for the machine, each pod and each
/// container, read from their control groups.
Result<std::string> cadvisor_metrics(NodeServices& node, PodManager& pods);

/// /metrics/resource, which metrics-server reads (KEP-727).
Result<std::string> resource_metrics(NodeServices& node, PodManager& pods);

}  // namespace trireme::kubelet
