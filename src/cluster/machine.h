#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ip_address.h"
#include "base/result.h"
#include "cluster/mount.h"

/// Machines made of namespaces: the nodes of throw-away clusters, and the machines of the tests.
namespace trireme::cluster {

/// The bridge that connects machines. It has a network namespace of its own, so no firewall of the host sees its
/// frames.
inline constexpr const char* kSwitchBridge = "switch";

struct MachineOptions {
  std::string hostname;
  std::string root;  ///< The folder that becomes its "/" (node_root.h). Empty: it sees the host's files.
  std::vector<Mount> mounts;
  std::string cgroup;  ///< The control group that becomes its root group. Empty: it sees the host's.
  /// The file of the switch's network namespace. Empty: the machine is a switch, and `addresses` are the bridge's.
  std::string switch_namespace;
  std::string port;  ///< The name of its link at the switch. Its own end is eth0.
  std::vector<IpPrefix> addresses;
  std::vector<IpAddress> gateways;
  uint32_t mtu = 0;
  /// Its process 1; the first word is replaced by this program. Empty: it prints "ready", and only reaps orphans.
  std::vector<std::string> command;
};

/// Makes the machine and waits for its process 1, whose exit code it returns. It passes SIGTERM on, and kills the
/// machine when this process or its parent ends. The calling process enters the namespaces, and must have no other
/// thread.
Result<int> run_machine(const MachineOptions& options);

/// In the calling thread's network namespace.
Status bring_up_loopback();

/// Makes the bridge in the calling thread's network namespace.
Status make_switch(const std::vector<IpPrefix>& addresses, uint32_t mtu);

/// Connects the calling thread's network namespace to a switch by a veth pair, whose near end is `name`.
Status connect_to_switch(int switch_namespace, const std::string& port, const std::string& name,
                         const std::vector<IpPrefix>& addresses, uint32_t mtu);

}  // namespace trireme::cluster
