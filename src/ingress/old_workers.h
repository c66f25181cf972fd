#pragma once

#include <sys/types.h>

#include <cstdint>

namespace trireme::ingress {

/// Each reload leaves nginx's workers running until their connections end. This ends the oldest of those, with their
/// connections, until the others hold at most `memory_bytes`. Returns how many it has ended.
int end_oldest_workers(pid_t master, uint64_t memory_bytes);

}  // namespace trireme::ingress
