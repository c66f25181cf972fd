#pragma once

#include "base/result.h"
#include "config/cluster_options.h"

namespace trireme::machine {

/// Takes the running server of this machine off the cluster's list of API servers, and its member out of etcd. Conflict
/// when it is the only server or has the only member; nothing changes then, nor with `dry_run`.
Status leave_control_plane(const config::ClusterOptions& options, bool dry_run);

}  // namespace trireme::machine
