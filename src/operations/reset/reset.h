#pragma once

#include "operations/runner.h"
#include "settings/settings.h"

namespace trireme::operations {

/// Removes the pods, control groups, network rules, mounts and files of the stopped cluster or node in the data folder.
/// With `keep_data` the state, images and volumes stay for a later start. No step can be undone.
Status reset(const Runner& runner, const settings::Settings& settings, bool keep_data);

}  // namespace trireme::operations
