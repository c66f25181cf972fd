#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "base/status.h"
#include "config/machine.h"
#include "health/part_name.h"

namespace trireme::machine {

/// Repeats `attempt` every few seconds until it succeeds, before the machine has any parts. Each new failure is logged,
/// and shown by `trireme status` as a problem of `part`. Timeout after a stop request.
Status wait_to_start(const config::Machine& machine, health::PartName part, const std::string& remedy,
                     const std::function<Status()>& attempt, const std::stop_token& stop);

}  // namespace trireme::machine
