#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ip_address.h"
#include "base/status.h"
#include "config/data_folder.h"

namespace trireme::config {

inline constexpr std::string_view kDefaultClusterName = "trireme";

/// The addresses and names of a cluster, which are the same on all its machines.
struct ClusterNetwork {
  std::vector<IpPrefix> pod_ranges;      ///< One, or one of each family.
  std::vector<IpPrefix> service_ranges;  ///< Likewise. The first has the service default/kubernetes.
  std::string domain = "cluster.local";
  std::vector<std::string> dns_addresses;  ///< Where pods ask for names; empty: nowhere.
};

/// What every component knows of this machine.
struct Machine : DataFolder {
  std::string node_name;
  std::string cluster_name = std::string(kDefaultClusterName);  ///< In kubeconfigs.
  /// Where the machine listens, and its Node's InternalIPs: one, or one of each family.
  std::vector<std::string> addresses;
  /// By which other networks reach it, perhaps through NAT: node-public-ip and node-external-ip.
  std::vector<std::string> public_addresses;
  std::string advertise_address;  ///< By which other machines reach the API server and etcd. It may be a public one.
  /// The addresses were detected, not given, so they change with the machine's.
  bool follows_addresses = false;
  std::string address_interface;         ///< On which they are detected; empty: that of the default route.
  bool many_machines = false;            ///< Other machines may join, or this one has joined.
  std::string bind_address = "0.0.0.0";  ///< Of the API server.
  std::vector<std::string> extra_names;  ///< More names and addresses in the API server's certificate.
  ClusterNetwork network;

  /// The advertised, the own and the public addresses, each once: what a server's certificates name.
  std::vector<std::string> all_addresses() const;
  /// This machine after its addresses have changed. The advertised one moves along if it was the first of them.
  Machine with_addresses(std::vector<std::string> changed) const;
};

std::vector<std::string> range_texts(const std::vector<IpPrefix>& ranges);
/// "10.244.0.0/16,fd00:10:244::/56"
std::string joined_ranges(const std::vector<IpPrefix>& ranges);

/// Whether the name is a DNS label.
Status check_cluster_name(std::string_view name);
/// The host's name in lower case.
std::string default_node_name();
/// Whether the API server takes a node of this name.
Status check_node_name(std::string_view name);

}  // namespace trireme::config
