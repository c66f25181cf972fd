#pragma once

#include <variant>

#include "linux/netlink_client.h"
#include "linux/netlink_wire.h"

namespace trireme::linux {

/// One message of rtnetlink, read.
struct NetlinkMessage {
  bool removed = false;  ///< The object has gone (RTM_DEL…).
  std::variant<std::monostate, Link, Address, Route, Neighbour> object;
};

/// Messages of other types, and malformed ones, have no object.
NetlinkMessage parse_netlink(const NetlinkFrame& frame);

}  // namespace trireme::linux
