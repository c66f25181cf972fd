#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::process {

/// Runs one step of a command and prints a line for it: what, how it ended, how long it took.
Status step(std::string_view what, const std::function<Status()>& work);

/// The rest of a command that runs until a signal: `start`, the wait, `stop`. A start that a signal ended has not
/// failed. `ready_file`, unless empty, is there from the end of the start to the signal.
Status run_command_until_signal(const std::stop_token& signal, const std::string& ready_file,
                                const std::function<Status()>& start, const std::function<void()>& stop);

}  // namespace trireme::process
