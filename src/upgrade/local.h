#pragma once

#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "settings/settings.h"

/// `trireme upgrade FILE` (docs/adr/0013-an-upgrade-is-a-trial.md).
namespace trireme::upgrade {

struct Request {
  std::string file;                            ///< Empty: the program from before the last upgrade.
  Duration timeout = std::chrono::minutes(5);  ///< For a program to become healthy.
  bool dry_run = false;
};

/// Checks the release, takes a snapshot on a server, replaces the running program, and goes back if the new one does
/// not become healthy. Finishes an interrupted upgrade first. Prints each step.
Status upgrade_machine(const settings::Settings& settings, const Request& request);

/// Only finishes an interrupted upgrade, unless another process is doing that.
Status resume_upgrade(const config::DataFolder& folder);

}  // namespace trireme::upgrade
