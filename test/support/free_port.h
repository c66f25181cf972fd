#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <cstdlib>

#include "base/descriptor.h"

namespace trireme::test {

/// A free port of loopback, which stays reserved for a minute in the way of tools/free_port.py.
inline uint16_t free_port() {
  const Descriptor listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const Descriptor client(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{.sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int on = 1;
  const bool connected = ::setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                         ::bind(listener.get(), generic, size) == 0 && ::listen(listener.get(), 1) == 0 &&
                         ::getsockname(listener.get(), generic, &size) == 0 &&
                         ::connect(client.get(), generic, size) == 0;
  const Descriptor closed_first(connected ? ::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC) : -1);
  if (!closed_first.valid()) std::abort();
  return ntohs(address.sin_port);
}

}  // namespace trireme::test
