#pragma once

#include <stop_token>

#include "base/status.h"
#include "settings/settings.h"

/// How blank servers with the same settings form exactly one cluster, in whatever order they start (docs/clouds.md).
namespace trireme::machine {

/// Returns when this server has the keys of a cluster that one of the initial servers runs, or may found one. Only the
/// first of the list founds, and only when every listed server has proved that it is blank, too: a silent one may hold
/// a cluster. It does nothing on a server that has state or no such list. Timeout after a stop request.
Status join_or_await_founding(const settings::Settings& settings, const std::stop_token& stop);

/// Puts the prepared CA into the folder of a server that founds a cluster, unless that has a CA.
Status install_prepared_authority(const settings::Settings& settings);

}  // namespace trireme::machine
