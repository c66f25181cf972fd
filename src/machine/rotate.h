#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::machine {

struct RotationRequest : config::DataFolder {
  bool prepare = false;  ///< The new key or authority is trusted, and does not sign yet.
  bool finish = false;   ///< The earlier one is dropped, unless something depends on it.
  bool force = false;    ///< With `finish`: even then.
  bool dry_run = false;  ///< The checks run, and the steps are only printed.
};

/// Takes the next steps of a rotation (pki/rotation.h), passes each to all servers, waits until a running cluster has
/// followed it (pki/rotation_checks.h), and prints what comes next. `what` has one word of pki::kKeyKinds.
Status rotate(const RotationRequest& options, const std::vector<std::string>& what);

}  // namespace trireme::machine
