#pragma once

#include "base/result.h"
#include "config/cluster_options.h"

/// Keeps a server from starting with settings that contradict what its data folder holds. The caller has the lock.
namespace trireme::machine {

/// Decides where the objects are kept. Returns Conflict, with the remedy, if they are in another store than the flags
/// name: an empty cluster with the same keys would end the containers of all nodes.
Status choose_store(config::ClusterOptions& options);

/// Returns Conflict if the address ranges or the domain contradict those of the last start.
Status check_recorded_settings(const config::ClusterOptions& options);

/// Records them and the node's name, once the API server has accepted them.
Status record_settings(const config::ClusterOptions& options);

}  // namespace trireme::machine
