#pragma once

#include <string>
#include <string_view>

namespace trireme {

/// "10.0.0.1:80", "[fd00::1]:80": as URLs and listeners write it.
inline std::string host_port(std::string_view host, int port) {
  std::string out;
  if (!host.contains(':')) {
    out = host;
  } else {
    out.append("[").append(host).append("]");
  }
  return out.append(":").append(std::to_string(port));
}

}  // namespace trireme
