#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/flags.h"
#include "join/cluster_info.h"
#include "settings/input.h"
#include "settings/values.h"

namespace trireme::settings {

/// How a machine that has joined takes a setting from its cluster.
enum class Take : uint8_t { kNever, kUnlessSet, kAdded, kAlways };

struct Scope {
  Take on_server = Take::kNever;
  Take on_node = Take::kNever;
};

/// What is known of a setting besides its flag. The settings that all servers must share have their rows in
/// controlplane/security_digests.cc, because `kube-apiserver` declares those flags, too.
struct Declaration {
  std::string name;
  std::function<void()> reset;    ///< Restores the default.
  std::function<Status()> check;  ///< Of this value alone; null: its type is all that it must have.
  Scope scope;
  std::string join::ClusterFacts::*fact = nullptr;  ///< Where servers publish the value; null: it is the machine's own.
};

/// Adds the flags of `role` to `flags`, bound to `values`, whose present contents are the defaults.
std::vector<Declaration> declare(FlagSet& flags, Values& values, Role role);

}  // namespace trireme::settings
