#pragma once

#include <stop_token>
#include <string>

#include "base/clock.h"
#include "node/settings.h"
#include "node/trial_socket.h"

namespace trireme::kubelet {
class Kubelet;
}

/// The steps of a node's trial, and their remedies.
namespace trireme::node {

/// Leaves out the steps of components that this node does not run. Takes at most about a minute.
TrialResult try_pod(const NodeSettings& node, kubelet::Kubelet& kubelet, TrialDepth depth, Clock& clock,
                    const std::stop_token& stop);

/// Connects to the ingress's port for HTTP.
Status try_ingress_port(const ingress::IngressOptions& ingress, Clock& clock, const std::stop_token& stop);

}  // namespace trireme::node
