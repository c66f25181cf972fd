#pragma once

#include "join/membership.h"
#include "operations/restore/restore.h"

namespace trireme::operations {

struct Promoted {
  RestoreResult restore;
  WallTime current_until;      ///< When the server confirmed the copy last.
  std::string added_settings;  ///< The lines of the server's that the settings file has got.
};

/// Makes the stopped standby the cluster's server: restores its copy, and turns the node's folder into a server's.
/// Conflict while the server of `membership` still answers, unless `force`.
Result<Promoted> promote(const Runner& runner, const join::Membership& membership, bool force,
                         const recovery::KeyOptions& keys);

}  // namespace trireme::operations
