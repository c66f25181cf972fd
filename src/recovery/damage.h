#pragma once

#include <string>

#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::recovery {

/// Reads the whole file of the embedded store. Prints the damage and the objects that it costs, and fails, if there is
/// any.
Status check_store(const config::DataFolder& options, bool as_json = false);

/// Writes a backup of all objects that a damaged store still has, and prints which are lost.
Status salvage_store(const config::DataFolder& options, const std::string& file);

}  // namespace trireme::recovery
