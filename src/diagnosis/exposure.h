#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ip_address.h"
#include "linux/reach.h"
#include "settings/settings.h"

namespace trireme::diagnosis {

/// What listens on the addresses that the internet can send to.
struct Exposure {
  std::string text;
  bool is_risky = false;  ///< The machine was meant to be private, or pods' packets are not encrypted.
};

struct Sockets {
  std::vector<IpAddress> addresses;  ///< Of all interfaces.
  std::vector<linux::Listener> tcp;
  std::vector<linux::Listener> udp;

  static Sockets of_this_machine();
};

/// Nothing if no public address has a listener. Behind a declared NAT, the node's own addresses count as public. Pure.
std::optional<Exposure> find_exposure(const settings::Settings& settings, const Sockets& sockets);

}  // namespace trireme::diagnosis
