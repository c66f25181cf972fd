#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ip_address.h"
#include "base/result.h"
#include "linux/netlink_client.h"

namespace trireme::overlay {

/// Finds interfaces other than `bridge` that have an address in exactly the node's pod range `subnet`. The kernel
/// prefers the older of two equal routes, so such an interface gets the packets for the node's pods.
///
/// A bridge without ports whose name begins with `sibling_prefix` was left by another cluster on this machine, and
/// loses the address. Returns one problem, with its remedy, for each of the other interfaces.
Result<std::vector<std::string>> resolve_range_conflicts(linux::Netlink& netlink, const IpPrefix& subnet,
                                                         std::string_view bridge, std::string_view sibling_prefix);

}  // namespace trireme::overlay
