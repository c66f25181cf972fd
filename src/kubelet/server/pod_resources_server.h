#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// Tells monitoring agents and network plugins which CPUs, memory and devices each container has, by gRPC at `socket`.
/// Serves until the result is destroyed; `node` and `pods` outlive it.
Result<std::shared_ptr<void>> serve_pod_resources(const std::string& socket, NodeServices& node, PodManager& pods);

}  // namespace trireme::kubelet
