#pragma once

#include <functional>

#include "base/descriptor.h"
#include "base/result.h"

/// Network namespaces. A socket keeps the namespace in which it was opened. Needs CAP_SYS_ADMIN.
namespace trireme::linux {

/// The calling thread's.
Result<Descriptor> own_net_namespace();
/// An empty one, which exists while the descriptor or one of its sockets is open.
Result<Descriptor> new_net_namespace();
/// Runs `work` on the calling thread in that namespace, and returns to the former one.
Status in_net_namespace(int descriptor, const std::function<Status()>& work);

}  // namespace trireme::linux
