#pragma once

#include <vector>

#include "settings/input.h"
#include "settings/settings.h"
#include "settings/surroundings.h"

namespace trireme::settings {

struct Resolved {
  /// Complete also with errors, for commands that must work on a broken installation: a refused value is replaced by
  /// its default, and a component whose settings are refused has those that could be made.
  Settings settings;
  std::vector<Status> errors;

  /// The settings, or a failure with a line for each error.
  Result<Settings> checked() &&;
};

/// Decides all settings of a machine, and finds every error for which its start would refuse them. It changes nothing,
/// and reads only the files that settings name. The start, `install`, `doctor` and `import` all call it.
Resolved resolve(const Input& input, const Host& host, const Records& records);

/// The same for this host, and the data folder that `input` names.
Resolved resolve_here(const Input& input);

}  // namespace trireme::settings
