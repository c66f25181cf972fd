#pragma once

#include <string>
#include <vector>

#include "base/ip_address.h"

namespace trireme::node {

/// The shell command by which this machine's firewall admits pods to the machine itself. It follows from the kernel's
/// rules, so it is empty without root, and if no other program filters incoming packets.
std::string command_to_admit_pods(const std::vector<IpPrefix>& pod_ranges);

}  // namespace trireme::node
