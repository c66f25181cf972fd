#pragma once

#include <algorithm>
#include <initializer_list>

#include "base/ip_address.h"

namespace trireme {

inline bool is_in_ranges(const IpAddress& address, std::initializer_list<const char*> ranges) {
  return std::ranges::any_of(
      ranges, [&](const char* range) { return IpPrefix::parse(range).value_or(IpPrefix()).contains(address); });
}

/// Whether the address is of a range that the internet does not route: RFC 1918, 4193, or 6598, which VPNs use.
inline bool is_private(const IpAddress& address) {
  return is_in_ranges(address, {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"});
}

inline bool is_link_local(const IpAddress& address) {
  return is_in_ranges(address, {"169.254.0.0/16", "::ffff:169.254.0.0/112", "fe80::/10"});
}

}  // namespace trireme
