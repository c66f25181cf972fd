#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "linux/netlink_monitor.h"

namespace trireme::node {

/// What a node's network needs of the machine, whoever makes its pods' interfaces.
struct NodeNetworkOptions {
  std::string folder;                              ///< CNI configuration and address leases live below it.
  std::string bridge;                              ///< Of the pods.
  std::vector<std::string> networks;               ///< Addresses of pods and services, in CIDR notation.
  std::vector<std::string> routed_elsewhere = {};  ///< Those of them whose packets go to the machine's router.
};

/// Turns on forwarding (remembering what was set before) and makes addresses of pods and
/// services that nothing serves unreachable, so that packets to them never leave by the default route.
Status set_up_node_network(const NodeNetworkOptions& options);

/// Turns forwarding on again if another program has turned it off.
Status restore_forwarding(const NodeNetworkOptions& options);

/// Adds the unreachable routes again whenever another program removes them, as systemd-networkd does when it restarts.
/// Ends with the result.
Result<std::unique_ptr<linux::NetlinkMonitor>> keep_unreachable_routes(const NodeNetworkOptions& options);

/// Undoes it: the bridge, the routes, the sysctls.
Status remove_node_network(const NodeNetworkOptions& options);

/// Where the CNI plugins are: `given`, if it is not empty; else the shipped ones, or those in Debian's folder or in
/// upstream's. NotFound when there are none.
Result<std::string> cni_program_folder(const std::string& given);

/// Fails if a pod's link has lost its bridge, as when another program has deleted that. `leases` is host-local's
/// folder.
Status check_pods_are_attached(const std::string& leases, Clock& clock, const std::stop_token& stop);

}  // namespace trireme::node
