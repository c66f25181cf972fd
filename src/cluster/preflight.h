#pragma once

#include <string>

#include "base/result.h"
#include "cluster/node_command.h"
#include "cluster/spec.h"

/// The checks that come before any change.
namespace trireme::cluster {

/// Whether this user and this host can run the cluster.
Status check_host(const Spec& spec);

/// Fails if `port` is taken on the host or belongs to a cluster, even a stopped one. Chooses a free one for 0. `spec`
/// has the cluster's other ports.
Status claim_port(Port& port, const Spec& spec);

/// Checks a new cluster's ports and context, and chooses its network. The caller holds the lock of all
/// clusters.
Status complete_spec(Spec& spec, const Ranges& ranges);

}  // namespace trireme::cluster
