#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "settings/input.h"
#include "settings/parsers.h"
#include "settings/settings.h"
#include "settings/surroundings.h"
#include "settings/values.h"

/// The steps of `resolve` that make one component's settings.
namespace trireme::settings {

/// What each step reads, and where it puts its errors. `values` have passed their own checks.
struct Resolution {
  const Role role;
  const Values& values;
  const Host& host;
  const Records& records;
  std::vector<Status>& errors;

  bool runs(BuiltIn part) const { return settings::runs(part, values.disabled); }
  void check(Status status) const {
    if (!status.ok()) errors.push_back(std::move(status));
  }
  /// The value; after an error, an empty one.
  template <typename T>
  T take(Result<T> result) const {
    check(result.status());
    return std::move(result).value_or(T());
  }
};

/// Nothing if another plugin provides the network.
std::optional<overlay::NetworkConfig> overlay_config(const Resolution& in, const config::Machine& machine);

/// `etcd_ports`: the cluster's own etcd may listen on this machine.
node::NodeSettings node_settings(const Resolution& in, const config::Machine& machine,
                                 const std::optional<overlay::NetworkConfig>& overlay, bool etcd_ports);

/// Without `security`, which takes the flags.
controlplane::ServerSettings server_settings(const Resolution& in, const config::Machine& machine);

}  // namespace trireme::settings
