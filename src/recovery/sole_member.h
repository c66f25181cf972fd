#pragma once

#include <string>

#include "base/result.h"
#include "controlplane/settings.h"

/// How one stopped server takes the cluster's own etcd over from all others, for a recovery or a restore. The others
/// find out at their next start, set their data aside, and join it.
namespace trireme::recovery {

/// Conflict while the member of another server answers.
Status check_others_are_stopped(const controlplane::ServerSettings& server);

/// Makes this server's member the only one, with the data that it has, or with none, and raises its revisions. The
/// caller holds the data folder's lock.
Status become_sole_member(const controlplane::ServerSettings& server);

}  // namespace trireme::recovery
