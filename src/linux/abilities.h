#pragma once

#include <string>

#include "base/status.h"

/// What this process can do on its host, found out by doing it. Capability bits do not tell, as in a user namespace.
namespace trireme::linux {

/// Whether a child process can lower its OOM score without limit.
bool can_lower_oom_score();

/// Mounts an overlay of new folders below `folder`, writes to it, and removes it. BadRequest if the kernel or the file
/// system refuses. Other failures, such as a full disk, say nothing about overlays.
Status try_overlay(const std::string& folder);

}  // namespace trireme::linux
