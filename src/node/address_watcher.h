#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ip_address.h"
#include "base/result.h"

namespace trireme::node {

/// False for what linux::own_addresses returns before the machine has an address: loopback, or that of a pods' bridge.
bool is_machine_address(const std::string& address, const std::vector<IpPrefix>& pod_ranges);

struct AddressWatcherOptions {
  std::vector<std::string> present;  ///< What the caller knows.
  std::vector<IpPrefix> pod_ranges;  ///< Addresses of pods and of their bridges are no machine's.
  std::string interface = {};        ///< Whose addresses count; empty: that of the default route.
  /// Called on the watcher's thread with a local address of the pod network when the machine has lost its own, and
  /// with an empty one when it has an address again. May be null.
  std::function<void(const std::string& address)> on_offline = nullptr;
};

/// Tells when the addresses by which others reach this machine change, by the kernel's events; between those nothing
/// runs. A change that is taken back within a moment (an interface that goes down and up) is none; a machine that has
/// lost all its addresses keeps the last ones.
class AddressWatcher {
 public:
  /// Called on the watcher's thread, with at least one address. A failure is logged and tried again after a while.
  using Changed = std::function<Status(const std::vector<std::string>& addresses)>;

  static Result<std::unique_ptr<AddressWatcher>> start(AddressWatcherOptions options, Changed changed);
  virtual ~AddressWatcher() = default;
  /// The failure of the last change, until it has been followed or taken back. Thread-safe.
  virtual Status check() const = 0;
};

}  // namespace trireme::node
