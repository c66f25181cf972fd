#pragma once

#include <optional>
#include <string_view>

#include "base/clock.h"

namespace trireme::linux {

/// Whether the service manager has set this environment variable for this process alone. Programs that this process
/// starts do not get it, because they do not speak for the service.
bool is_service_variable(std::string_view name);

/// The time within which the service manager expects each "WATCHDOG=1" of this process, if it does: see
/// sd_watchdog_enabled(3).
std::optional<Duration> watchdog_timeout();

/// Tells the service manager how this process is: "READY=1", "STOPPING=1" or "STATUS=text", as sd_notify(3) has it.
/// Does nothing when no service manager asked for it.
void notify_service_manager(std::string_view state);

/// Whether a service manager has started this process and waits for its notices.
bool runs_as_service();

/// Whether systemd is shutting the machine down. False for a process that does not run as a service.
bool machine_is_shutting_down();

/// Whether systemd is stopping this process's service in order to start it again. False if that is unknown.
bool service_is_restarting();

}  // namespace trireme::linux
