#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ip_address.h"
#include "linux/nft.h"

/// The nftables rules of pods' host ports, computed purely.
namespace trireme::node {

struct HostPort {
  uint8_t protocol = 0;
  IpAddress address;  ///< None: all of the machine's in the family of `pod`.
  uint16_t port = 0;
  IpAddress pod;
  uint16_t pod_port = 0;
  auto operator<=>(const HostPort&) const = default;
};

/// One for each port in a sandbox's annotation (kubelet::labels::kHostPorts) and each of its addresses that fits.
std::vector<HostPort> host_ports_of(std::string_view annotation, const std::vector<std::string>& ips);

inline constexpr const char* kHostPortTable = "trireme-hostports";
linux::nft::Table host_port_table(bool ipv6);

/// Replaces the table of one family. Of two equal ports the first counts. `bridge` is that of the pods.
linux::nft::Batch host_port_rules(bool ipv6, const std::vector<HostPort>& ports, const std::string& bridge);

}  // namespace trireme::node
