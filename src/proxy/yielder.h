#pragma once

#include <thread>

#include "base/result.h"

namespace trireme::proxy {

/// Withdraws each address that a stopped or killed announcer has left as soon as another machine announces it on the
/// same link, so that it never has two holders. It needs no API server, and must not run beside an announcer. Without
/// such an address there is no thread.
Result<std::jthread> yield_announced_addresses();

}  // namespace trireme::proxy
