#pragma once

#include "base/result.h"
#include "config/cluster_options.h"
#include "controlplane/handover.h"

namespace trireme::machine {

/// Runs a control plane and, unless `options.no_node`, a node in this process until SIGINT or SIGTERM, and prints each
/// step. With an address in `invitation` it first joins the control plane there. To be called before any thread starts.
Status run_server(config::ClusterOptions options, const controlplane::ServerInvitation& invitation);

}  // namespace trireme::machine
