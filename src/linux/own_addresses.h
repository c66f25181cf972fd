#pragma once

#include <map>
#include <string>
#include <vector>

namespace trireme::linux {

/// The addresses by which others reach this machine: `primary_address`, and the first IPv6 address on the same
/// interface that is neither link-local nor loopback. On a machine without IPv4, the first such IPv6 address of any
/// interface that is up. {"127.0.0.1"} when there is nothing else.
std::vector<std::string> own_addresses();

/// By the name of each interface that is up, but loopback: its addresses that are not link-local, those of IPv4 first.
using InterfaceAddresses = std::map<std::string, std::vector<std::string>>;
InterfaceAddresses interface_addresses();

/// Whether one of those interfaces has the address.
bool is_local_address(const std::string& address);

/// The first address of each family on the interface with this name. For an address: that, and the first one of the
/// other family beside it. Empty if there is no such interface, or it has no address yet.
std::vector<std::string> addresses_on(const InterfaceAddresses& all, const std::string& name_or_address);

/// Whether this machine has IPv6 at all, so that "::" can be listened on.
bool has_ipv6();

}  // namespace trireme::linux
