#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ip_address.h"

namespace trireme::node {

/// What a test pod could not do. A remedy for input also covers the chains that drop forwarded packets by default.
enum class Blocked : uint8_t { kInput, kForwarding };

/// The shell command by which this machine's firewall admits the pods' packets. It follows from the kernel's rules, so
/// it is empty without root, and if no other program filters such packets.
std::string command_to_admit_pods(const std::vector<IpPrefix>& pod_ranges, Blocked blocked);

}  // namespace trireme::node
