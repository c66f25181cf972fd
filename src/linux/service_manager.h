#pragma once

#include <string_view>

namespace trireme::linux {

/// Names the service manager's socket, for a service of systemd's Type=notify. Programs that this process starts do not
/// get the variable: they do not speak for the service.
inline constexpr std::string_view kNotifySocket = "NOTIFY_SOCKET";

/// Tells the service manager how this process is: "READY=1", "STOPPING=1" or "STATUS=text", as sd_notify(3) has it.
/// Does nothing when no service manager asked for it.
void notify_service_manager(std::string_view state);

/// Whether a service manager has started this process and waits for its notices.
bool runs_as_service();

/// Whether systemd is shutting the machine down. False for a process that does not run as a service.
bool machine_is_shutting_down();

}  // namespace trireme::linux
