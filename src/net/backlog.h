#pragma once

#include <chrono>
#include <cstdint>

#include "base/clock.h"

/// The kernel's queue of connections that a server has not accepted yet.
namespace trireme::net {

/// When more clients connect than the server can take, the queue is served in order until it is this long, and its head
/// has waited this long. Clients commonly give up on a handshake after ten seconds.
struct BacklogLimits {
  uint32_t length = 256;
  Duration wait = std::chrono::seconds(5);
};

/// Whether to close a connection that was just accepted, without a handshake: the queue of `listener` is crowded, and
/// the client has given up or soon will. Otherwise an overloaded server would serve only such clients.
bool should_shed(int listener, int accepted, const BacklogLimits& limits);

}  // namespace trireme::net
