#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/cluster_options.h"
#include "join/joining.h"
#include "recovery/standby.h"

namespace trireme::machine {

struct JoinOptions {
  config::ClusterOptions node;
  join::Invitation invitation;  ///< Empty: to the cluster joined before.
  std::vector<std::string> lasting_flags;
  bool standby = false;
  Duration standby_interval = recovery::StandbyOptions().interval;
};

/// Joins a cluster, or returns to the one joined before, and runs a node of it in this process until SIGINT or SIGTERM.
/// Prints each step. To be called before any thread starts.
Status run_joined_node(const JoinOptions& options);

}  // namespace trireme::machine
