#pragma once

#include <optional>

#include "base/result.h"
#include "node/node_lock.h"
#include "process/instance_lock.h"
#include "settings/settings.h"

namespace trireme::machine {

/// What one process at a time may use.
struct Claim {
  process::InstanceLock data_folder;
  std::optional<node::NodeLock> node;
};

/// Fails, before it has changed the machine, if its disk is not mounted, or a node lacks root or would meet another.
Result<Claim> claim_machine(const settings::Settings& settings);

/// Returns `outcome`, the end of a command that holds the claim, and leaves a failure for `trireme status`.
Status note_end(const config::DataFolder& folder, Status outcome);

}  // namespace trireme::machine
