#pragma once

#include "base/result.h"
#include "settings/settings.h"

namespace trireme::machine {

/// Removes the pods, control groups, network rules, mounts and files of the stopped cluster or node in the data folder,
/// and prints each step. With `keep_data` the state, images and volumes stay for a later start. Can be repeated.
/// `dry_run` only prints what would be removed.
Status reset(const settings::Settings& settings, bool keep_data, bool dry_run);

}  // namespace trireme::machine
