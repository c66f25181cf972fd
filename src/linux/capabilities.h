#pragma once

#include "base/result.h"

namespace trireme::linux {

/// Whether this process has the capability, such as CAP_NET_ADMIN.
bool has_capability(int capability);

/// Forbidden, with the cause, unless this process may start containers and set up their network.
Status check_may_run_containers();

}  // namespace trireme::linux
