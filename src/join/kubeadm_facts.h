#pragma once

#include "base/result.h"
#include "client/client.h"
#include "join/cluster_info.h"

namespace trireme::join {

/// The facts of a cluster that kubeadm has made, from the config maps that its nodes may read. Such a cluster brings
/// its own network, proxy and DNS, so they switch the built-in ones off.
Result<ClusterFacts> ask_kubeadm_facts(client::Client client);

}  // namespace trireme::join
