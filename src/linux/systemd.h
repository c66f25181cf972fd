#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "linux/cgroup.h"

/// Requests to systemd and logind on the system bus. Thread-safe; every call blocks. libsystemd is loaded by the first
/// call, because most processes never make one and the library with its dependencies costs resident memory.
namespace trireme::linux {

/// Starts a transient slice such as "kubepods-burstable.slice". OK when it runs already.
Status start_slice(const std::string& name);
/// Records the limits with systemd, which would otherwise reset them when it reloads.
Status limit_slice(const std::string& name, const CgroupLimits& limits, bool cgroup_v2);
/// OK when there is no such slice.
Status stop_slice(const std::string& name);

/// Holds a logind inhibitor lock until `stop`. Calls `on_shutdown(true)` when the machine begins to shut down and lets
/// the shutdown continue once the call has returned, or after `delay`; calls it with false when the shutdown is
/// cancelled. Raises logind's InhibitDelayMaxSec if that is less than `delay`. Fails when the bus or logind is lost.
/// https://systemd.io/INHIBITOR_LOCKS/
Status delay_shutdowns(Duration delay, const std::function<void(bool)>& on_shutdown, const std::stop_token& stop);

}  // namespace trireme::linux
