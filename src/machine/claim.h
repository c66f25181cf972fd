#pragma once

#include "base/result.h"
#include "process/instance_lock.h"
#include "settings/settings.h"

namespace trireme::machine {

/// Takes what one process at a time may use: the data folder. Fails, before it has changed anything, if a node lacks
/// root.
Result<process::InstanceLock> claim_machine(const settings::Settings& settings);

}  // namespace trireme::machine
