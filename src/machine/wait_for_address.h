#pragma once

#include <stop_token>

#include "settings/settings.h"
#include "settings/surroundings.h"

namespace trireme::machine {

/// Waits until a server that boots before its network has an address at which the other members of etcd can reach it,
/// because its member keeps the address of its start. The wait is logged, and is a problem for `trireme status`.
/// A sole member waits at most a minute. Updates `host`. False after a request of `stop`.
bool wait_for_address(const settings::Settings& settings, settings::Host& host, const std::stop_token& stop);

}  // namespace trireme::machine
