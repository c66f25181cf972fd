#pragma once

#include <string>

#include "base/result.h"
#include "cluster/node_command.h"
#include "cluster/spec.h"

/// The checks that come before any change.
namespace trireme::cluster {

/// Whether this user and this host can run the cluster.
Status check_host(const Spec& spec);

/// Fails if a file or folder that the nodes mount is missing.
Status check_mounts_exist(const std::string& cluster, const Spec& spec);

/// The bytes that are free for the folder of all clusters.
uint64_t free_disk_space();
/// Fails unless `bytes` are free there, and a reserve without which the cluster's store would soon stop.
Status check_disk_space(uint64_t bytes = 0);

/// Fails if `port` is taken on the host, or is the API's port of a stopped cluster, whose context still leads there.
/// For 0 it chooses a port that no cluster has. `spec` has the cluster's other ports.
Status claim_port(Port& port, const Spec& spec);

/// Fails if another cluster has taken a port of this one while it was stopped.
Status check_ports_are_unused(const Folder& folder, const Spec& spec);

/// Adds the ports of the mirrors and registries on the host's loopback to `host_ports`, so that they have the same URL
/// on the nodes.
void add_loopback_services(Spec& spec);

/// Checks a new cluster's ports, and checks or chooses its network. The caller holds the lock of all
/// clusters.
Status complete_spec(Spec& spec, const Ranges& ranges);

}  // namespace trireme::cluster
