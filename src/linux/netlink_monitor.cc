#include "linux/netlink_monitor.h"

#include <linux/rtnetlink.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/thread_name.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

constexpr int kQueueBytes = 4 << 20;
constexpr int kGroups[] = {RTNLGRP_LINK,       RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR,
                           RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE,  RTNLGRP_NEIGH};

Status last_error() { return errno_status("watch", "rtnetlink", errno); }

}  // namespace

Result<std::unique_ptr<NetlinkMonitor>> NetlinkMonitor::start(Handler handler) {
  std::unique_ptr<NetlinkMonitor> monitor(new NetlinkMonitor(std::move(handler)));
  monitor->socket_ = Descriptor(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
  if (!monitor->socket_.valid() || !monitor->wake_.valid()) return last_error();
  if (::setsockopt(monitor->socket_.get(), SOL_SOCKET, SO_RCVBUFFORCE, &kQueueBytes, sizeof kQueueBytes) != 0) {
    ::setsockopt(monitor->socket_.get(), SOL_SOCKET, SO_RCVBUF, &kQueueBytes, sizeof kQueueBytes);
  }
  sockaddr_nl address{};
  address.nl_family = AF_NETLINK;
  if (::bind(monitor->socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return last_error();
  for (const int group : kGroups) {
    if (::setsockopt(monitor->socket_.get(), SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &group, sizeof group) != 0) {
      return last_error();
    }
  }
  monitor->thread_ = std::thread([raw = monitor.get()] {
    name_thread("netlink");
    raw->run();
  });
  return monitor;
}

NetlinkMonitor::~NetlinkMonitor() {
  if (thread_.joinable()) {
    wake_.notify();
    thread_.join();
  }
}

void NetlinkMonitor::run() {
  alignas(8) std::array<char, size_t{64} << 10> buffer;
  std::array<pollfd, 2> waiting{pollfd{socket_.get(), POLLIN, 0}, pollfd{wake_.fd(), POLLIN, 0}};
  while (true) {
    if (::poll(waiting.data(), waiting.size(), -1) < 0 && errno != EINTR) return;
    if (waiting[1].revents != 0) return;
    const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (got > 0) {
      const bool whole = parse_netlink({buffer.data(), static_cast<size_t>(got)}, [&](const NetlinkMessage& message) {
        if (!std::holds_alternative<std::monostate>(message.object)) handler_(message);
      });
      if (!whole) handler_(NetlinkMessage());
    } else if (got < 0 && errno == ENOBUFS) {
      handler_(NetlinkMessage());
    }
  }
}

}  // namespace trireme::linux
