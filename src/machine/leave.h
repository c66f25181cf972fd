#pragma once

#include "base/result.h"
#include "controlplane/settings.h"

namespace trireme::machine {

/// Takes the running server of this machine off the cluster's list of API servers, and its member out of etcd. Conflict
/// when it is the only server or has the only member; nothing changes then, nor with `dry_run`.
Status leave_control_plane(const controlplane::ServerSettings& server, bool dry_run);

}  // namespace trireme::machine
