#pragma once

#include <string>
#include <vector>

#include "base/clock.h"
#include "settings/settings.h"

namespace trireme::diagnosis {

struct Finding {
  enum class Level { kOk, kWarning, kProblem };
  std::string subject;  ///< "kernel"
  Level level = Level::kOk;
  std::string text;  ///< What was found and, unless it is fine, what to do.
};

/// Checks whether this machine can be, or is, a working node with these settings. Changes nothing, and connects only to
/// the container runtime and to the API server of the data folder.
std::vector<Finding> examine(const settings::Settings& settings, WallTime now);

}  // namespace trireme::diagnosis
