#pragma once

#include <cstdint>
#include <string>

#include "base/descriptor.h"
#include "base/result.h"

namespace trireme::linux {

enum class SocketRole : uint8_t { kListen, kConnect };

/// A stream socket at a path whose folder may be of any length. A listener needs a path that does not exist yet.
Result<Descriptor> open_unix_socket(const std::string& path, SocketRole role);

}  // namespace trireme::linux
