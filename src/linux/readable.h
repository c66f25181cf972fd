#pragma once

#include <string>

#include "base/status.h"

namespace trireme::linux {

/// Forbidden, with the remedy, if this user may not read the file or folder, or may not see whether it exists. A path
/// that is known to be absent passes, so after this check `exists` tells the truth.
Status check_readable(const std::string& path);

}  // namespace trireme::linux
