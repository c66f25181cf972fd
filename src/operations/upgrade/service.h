#pragma once

#include <sys/types.h>

#include <string>

#include "base/result.h"
#include "host/host.h"

/// What an upgrade needs of the machine's init system.
namespace trireme::operations {

/// Fails if `program` refuses the flags of the running process `pid`, or what its settings files say now. A program
/// that cannot check settings passes, so the trial decides.
Status check_accepts_settings(const std::string& program, const config::DataFolder& folder, pid_t pid);

/// Begins a restart, by systemd if `command` is empty, and does not wait for it.
Status begin_restart(const host::Host& host, const std::string& command);

/// Makes the next boot run `upgrader upgrade --resume`, because the new program may be unable to.
Status add_resuming_unit(const host::Host& host, const std::string& upgrader);
Status remove_resuming_unit(const host::Host& host);

/// Lets the new program rewrite the unit and the manuals that `trireme install` has written.
Status refresh_installation(const host::Host& host, const std::string& program);

}  // namespace trireme::operations
