#pragma once

#include <stop_token>

#include "kubelet/pods/pod_manager.h"
#include "kubelet/trial.h"

namespace trireme::kubelet {

/// Starts a static pod without a file or a mirror, lets the trial use it, and removes it. Fails if it does not run by
/// `deadline` (monotonic). Conflict if the node is full, under pressure or without the image, because no program could
/// start the pod there.
Status run_trial_pod(NodeServices& node, PodManager& manager, const PodTrial& trial, Duration deadline,
                     const std::stop_token& stop);

}  // namespace trireme::kubelet
