#pragma once

#include <string>
#include <vector>

#include "backup/snapshots.h"
#include "base/clock.h"
#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::backup {

/// To be called before a control plane works on the state that `open_state` reads, and before it opens a store in
/// `folder`. Fails when a restore was interrupted there. Backs up
/// the data of another version, for `trireme rollback`, and notes this start for backups (`etcd`, `files` and
/// `encryption_config` as in LastStart).
Status prepare_start(const config::DataFolder& folder, std::vector<std::string> etcd, const OpenState& open_state,
                     const Clock& clock, const std::string& encryption_config = {},
                     std::vector<std::string> files = {});

}  // namespace trireme::backup
