#pragma once

#include <functional>
#include <string>
#include <vector>

#include "operations/runner.h"

/// `trireme uninstall`: takes back what unpacking a release and `trireme install` have done.
namespace trireme::operations {

struct Uninstallation {
  std::string own_program;           ///< Counts if no unit names a program.
  bool keeps_data = false;           ///< The data folder and the settings stay.
  std::vector<std::string> manuals;  ///< Paths below "share".
  /// Removes the pods and their network, and the data unless that stays. It runs when the service has stopped.
  std::function<Status()> reset;
};

/// The program goes last, so that the command can be repeated after a failure. Forbidden for a package's installation.
Status uninstall(const Runner& runner, const Uninstallation& uninstallation);

}  // namespace trireme::operations
