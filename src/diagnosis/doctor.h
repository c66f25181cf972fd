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

/// Checks whether this machine can be, or is, a working node with these settings. Changes nothing, apart from the test
/// pod of a running node's trial, and connects only to the node, its container runtime and its API server.
std::vector<Finding> examine(const settings::Settings& settings, WallTime now, bool starts_test_pod = true);

}  // namespace trireme::diagnosis
