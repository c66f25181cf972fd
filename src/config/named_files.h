#pragma once

#include <string>
#include <vector>

#include "base/flags.h"

namespace trireme::config {

/// The full paths of the existing files that a machine needs to start with the present values of `flags`: its settings
/// files, the files that settings name, and those that these name in turn. Defaults and output files are left out.
std::vector<std::string> named_files(const FlagSet& flags);

}  // namespace trireme::config
