#pragma once

#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "client/client.h"
#include "health/problem.h"

namespace trireme::diagnosis {

/// The nodes whose kubelets the API server has lately reached by dial-back. Empty for users who may not ask.
std::vector<std::string> dialled_back_nodes(client::Client cluster);

/// Has some of those nodes try their tunnels to the other `nodes`, because a node that accepts no connections is
/// probably behind NAT. It names each pair without a tunnel once.
std::vector<health::Problem> check_pairs(client::Client cluster, std::vector<api::corev1::Node> nodes);

}  // namespace trireme::diagnosis
