#pragma once

#include <string>

#include "client/client.h"
#include "diagnosis/pod_explanation.h"

namespace trireme::diagnosis {

/// Explains "pod/NAME", or a workload such as "deployment/NAME" by its first pod with trouble, or by why it has too
/// few. A bare name is a pod's. Only reads; what the user may not read is left out.
Result<Explanation> why(client::Client& client, const std::string& ns, const std::string& subject);

}  // namespace trireme::diagnosis
