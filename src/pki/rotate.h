#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::pki {

struct RotationRequest : config::DataFolder {
  bool prepare = false;  ///< The new key or authority is trusted, and does not sign yet.
  bool finish = false;   ///< The earlier one is dropped, unless something depends on it.
  bool force = false;    ///< With `finish`: even then.
  bool dry_run = false;  ///< The checks run, and the steps are only printed.
};

/// Takes the next steps of a rotation (rotation.h), waits until a running cluster has followed each
/// (rotation_checks.h), and prints what comes next. `what` is one of "service-account-key", "authority" and
/// "front-proxy-authority".
Status rotate(const RotationRequest& options, const std::vector<std::string>& what);

}  // namespace trireme::pki
