#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/spec.h"

namespace trireme::cluster {

/// What `trireme cluster set` changes in a spec.
struct SettingChange {
  /// NAME, NAME=VALUE or NAME=KEY; also mount[=NODE-PATH] and host-port[=PORT]. The removals come first.
  std::vector<std::string> removed = {};
  /// NAME=VALUE. A list keeps its values, except a KEY=VALUE with the same key. Another setting is replaced.
  std::vector<std::string> settings = {};
  std::vector<Mount> mounts = {};  ///< Each replaces a mount at its path in the nodes.
  std::vector<uint16_t> host_ports = {};

  static Result<SettingChange> parse(std::string_view json);
  std::string to_json() const;
};

/// A removal or replacement also applies to the nodes' own settings, which would override the cluster's. Fails for a
/// removal that matches nothing, and for a setting that is fixed at the cluster's creation. It checks no value.
/// A mount that a setting has brought is removed with the last setting that names it.
Result<Spec> changed_spec(Spec spec, const SettingChange& change);

}  // namespace trireme::cluster
