#include "net/backlog.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace trireme::net {
namespace {

/// All zero if the kernel does not tell.
tcp_info info_of(int descriptor) {
  tcp_info info{};
  socklen_t size = sizeof info;
  ::getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size);
  return info;
}

}  // namespace

bool should_shed(int listener, int accepted, const BacklogLimits& limits) {
  // For a listening socket, Linux puts the length of its queue into this field.
  if (info_of(listener).tcpi_unacked <= limits.length) return false;
  const tcp_info connection = info_of(accepted);
  return connection.tcpi_state != TCP_ESTABLISHED ||
         std::chrono::milliseconds(connection.tcpi_last_data_recv) >= limits.wait;
}

}  // namespace trireme::net
