#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::process {

/// Runs one step of a command and prints a line for it: what, how it ended, how long it took.
Status step(std::string_view what, const std::function<Status()>& work);

struct LongCommand {
  std::function<Status()> start;
  /// Blocks until what the start has left unfinished works; false after the signal.
  std::function<bool()> wait_until_ready;
  std::function<void()> stop;
};

/// The rest of a command that runs until a signal: its start, the wait, its stop. A start that a signal ended has not
/// failed. `ready_file`, unless empty, exists from the moment the command is ready to the signal.
Status run_command_until_signal(const std::stop_token& signal, const std::string& ready_file,
                                const LongCommand& command);

}  // namespace trireme::process
