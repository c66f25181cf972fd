#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "linux/cgroup.h"

namespace trireme::kubelet {

/// Counters of one direction of a network interface.
struct Traffic {
  uint64_t bytes = 0, packets = 0, errors = 0, dropped = 0;
};
struct InterfaceUsage {
  Traffic received;
  Traffic sent;
};
/// By interface name, without loopback and the host's ends of pods' links.
using NetworkUsage = std::map<std::string, InterfaceUsage>;

/// Of the text of /proc/net/dev.
NetworkUsage parse_network_usage(std::string_view text);
NetworkUsage node_network_usage();
/// Of the network namespace in which the processes of a pod's group run.
NetworkUsage pod_network_usage(const linux::Cgroups& cgroups, const std::string& group);

}  // namespace trireme::kubelet
