#pragma once

#include <functional>
#include <string>
#include <vector>

#include "health/problem.h"
#include "operations/runner.h"
#include "settings/settings.h"

/// `trireme upgrade FILE` (docs/adr/0013-an-upgrade-is-a-trial.md).
namespace trireme::operations {

struct UpgradeRequest {
  std::string file;                            ///< Empty: the program from before the last upgrade.
  Duration timeout = std::chrono::minutes(5);  ///< For a program to become healthy.
  /// Returns the problems of the process that runs on this machine.
  std::function<std::vector<health::Problem>()> find_problems;
};

/// Checks the release, takes a snapshot on a server, replaces the running program, and goes back if the new one does
/// not become healthy. Finishes an interrupted upgrade first.
Status upgrade_machine(const Runner& runner, const settings::Settings& settings, const UpgradeRequest& request);

/// Only finishes an interrupted upgrade, unless another process is doing that.
Status resume_upgrade(const Runner& runner, const UpgradeRequest& request);

}  // namespace trireme::operations
