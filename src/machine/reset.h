#pragma once

#include "base/result.h"
#include "cluster/cluster_options.h"

namespace trireme::machine {

/// Removes the pods, control groups, network rules, mounts and files of the stopped cluster or node in the data folder,
/// and prints each step. With `keep_data` the state, images and volumes stay for a later start. Can be repeated.
Status reset(const cluster::ClusterOptions& options, bool keep_data);

}  // namespace trireme::machine
