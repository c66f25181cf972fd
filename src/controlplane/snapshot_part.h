#pragma once

#include <memory>

#include "backup/snapshots.h"
#include "health/supervisor.h"

namespace trireme::controlplane {

/// Adds the part "snapshots", which takes the scheduled ones. Their folder is not touched before, because it may be on
/// a mount that hangs.
void add_snapshot_part(health::Supervisor& parts, backup::SnapshotOptions options, const config::DataFolder& folder,
                       backup::OpenState open, std::shared_ptr<Clock> clock);

}  // namespace trireme::controlplane
