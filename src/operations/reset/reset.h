#pragma once

#include <optional>

#include "base/clock.h"
#include "operations/runner.h"
#include "settings/settings.h"

namespace trireme::operations {

/// Removes the pods, control groups, network rules, mounts and files of the stopped cluster or node in the data folder.
/// With `keep_data` the state, images and volumes stay for a later start. No step can be undone.
///
/// Pods get their hooks and grace periods. `max_grace` shortens those, and also ends the pods of a silent runtime.
Status reset(const Runner& runner, const settings::Settings& settings, bool keep_data,
             std::optional<Seconds> max_grace = {});

}  // namespace trireme::operations
