#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "settings/settings.h"

/// The programs that a machine with these settings starts.
namespace trireme::diagnosis {

/// A line for each that is missing, and the command that installs them where apt is.
std::vector<std::string> missing_programs(const settings::Settings& settings);

/// A line for each that is too old.
std::vector<std::string> outdated_programs(const settings::Settings& settings);

/// Fails if etcd or containerd cannot read the data that this machine has for it.
Status check_programs_fit_data(const settings::Settings& settings);

}  // namespace trireme::diagnosis
