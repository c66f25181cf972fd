#pragma once

#include "base/result.h"
#include "settings/input.h"

namespace trireme::machine {

/// Runs a control plane and, without --no-node, a node in this process until SIGINT or SIGTERM, and prints each step.
/// With --join it first joins the control plane there. To be called before any thread starts.
Status run_server(const settings::Input& input);

}  // namespace trireme::machine
