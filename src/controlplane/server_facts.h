#pragma once

#include "api/value.h"
#include "controlplane/settings.h"
#include "store/store.h"

namespace trireme::controlplane {

/// The store, the last snapshot and the certificates of this machine, for the console's overview.
api::Value server_facts(const ServerSettings& settings, store::Store& store, WallTime now);

}  // namespace trireme::controlplane
