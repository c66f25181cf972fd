#pragma once

#include "base/status.h"
#include "cluster/folder.h"

namespace trireme::cluster {

/// Whether systemd starts the cluster at the next boot. Does nothing without systemd, and for other users than root.
Status set_start_at_boot(const Folder& folder, bool starts);

}  // namespace trireme::cluster
