#pragma once

#include <functional>
#include <string>

#include "base/clock.h"
#include "base/ip_address.h"
#include "base/status.h"

namespace trireme::kubelet {

/// A test pod. It is not in the API, and no network policy applies to it.
struct PodTrial {
  std::string image;
  bool host_network = false;
  Duration timeout{};  ///< Until it runs.
  /// Called while a pod with a network of its own runs. `net_namespace` is a descriptor, or -1 if the kubelet keeps no
  /// control groups by which to find it.
  std::function<Status(const IpAddress& address, int net_namespace)> use_network;
};

}  // namespace trireme::kubelet
