#pragma once

#include "api/value.h"
#include "config/cluster_options.h"
#include "store/store.h"

namespace trireme::controlplane {

/// The store, the last snapshot and the certificates of this machine, for the console's overview.
api::Value server_facts(const config::ClusterOptions& options, store::Store& store, WallTime now);

}  // namespace trireme::controlplane
