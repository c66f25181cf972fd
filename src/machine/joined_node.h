#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "settings/input.h"

namespace trireme::machine {

/// Joins the cluster at `address`, or without one returns to the one joined before, and runs a node of it in this
/// process until SIGINT or SIGTERM. Later starts get `lasting_flags`. Prints each step. To be called before any thread
/// starts.
Status run_joined_node(const settings::Input& input, const std::string& address,
                       std::vector<std::string> lasting_flags);

}  // namespace trireme::machine
