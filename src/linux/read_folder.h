#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace trireme::linux {

/// All names in a folder, sorted, without "." and "..". Unlike `list_dir` it reports errors, so a name that it does not
/// return is absent. NotFound if there is no such folder.
Result<std::vector<std::string>> read_folder(const std::string& path);

}  // namespace trireme::linux
