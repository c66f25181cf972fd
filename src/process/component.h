#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "base/flags.h"
#include "base/result.h"

/// What the components that are processes of their own have in common.
namespace trireme::process {

/// What every component is told.
struct CommonOptions {
  std::string kubeconfig;
  int verbosity = 0;
  std::string log_format = "text";
};
/// Adds -v and --logging-format.
void add_log_flags(FlagSet& flags, int& verbosity, std::string& format);
/// `usage` names the command.
FlagSet common_flags(std::string usage, CommonOptions& options);

/// Reads the command line. Empty: the component runs. Else the process ends with this code, after the help or an error
/// in `component`'s name.
std::optional<int> parse(FlagSet& flags, const std::vector<std::string>& words, const CommonOptions& options,
                         std::string_view component);

/// Logs which of the given flags have no effect, and sets the log's level and format.
void begin_log(const FlagSet& flags, int verbosity);

/// Prints what is wrong, and returns the exit code 1.
int fail(std::string_view component, const Status& status);

/// Calls `start` with the token of `listen_for_stop`, then waits for SIGINT or SIGTERM. To be called before any thread
/// starts. A failure of `start` is returned at once, unless a signal has ended the start.
Status run_until_signal(const std::function<Status(std::stop_token)>& start);

}  // namespace trireme::process
