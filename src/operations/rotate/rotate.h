#pragma once

#include <string>
#include <vector>

#include "operations/runner.h"

namespace trireme::operations {

struct RotationRequest {
  bool prepare = false;  ///< The new key or authority is trusted, and does not sign yet.
  bool finish = false;   ///< The earlier one is dropped, unless something depends on it.
  bool force = false;    ///< With `finish`: even then.
};

/// Takes the next steps of a rotation (pki/rotation.h), passes each to all servers, waits until a running cluster has
/// followed it (pki/rotation_checks.h), and prints what comes next. `what` has one word of pki::kKeyKinds.
Status rotate(const Runner& runner, const RotationRequest& request, const std::vector<std::string>& what);

}  // namespace trireme::operations
