#pragma once

#include <stop_token>
#include <string>

#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// Starts a static pod without a file or a mirror, connects to its address, and removes it. Fails if that has not
/// worked by `deadline` (monotonic). A node that is full, under pressure or without the image passes without a trial,
/// because no program could start the pod there.
Status run_trial_pod(NodeServices& node, PodManager& manager, const std::string& image, bool host_network,
                     Duration deadline, const std::stop_token& stop);

}  // namespace trireme::kubelet
