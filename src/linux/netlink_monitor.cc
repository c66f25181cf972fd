#include "linux/netlink_monitor.h"

#include <linux/rtnetlink.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "base/thread_name.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

constexpr int kQueueBytes = 4 << 20;
constexpr uint32_t kGroups =
    RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE | RTMGRP_NEIGH;

Status last_error() { return errno_status("watch", "rtnetlink", errno); }

}  // namespace

Result<std::unique_ptr<NetlinkMonitor>> NetlinkMonitor::start(Handler handler) {
  NetlinkSocket socket(NETLINK_ROUTE, kGroups);
  if (!socket.valid()) return last_error();
  if (!socket.set_option(SOL_SOCKET, SO_RCVBUFFORCE, kQueueBytes))
    socket.set_option(SOL_SOCKET, SO_RCVBUF, kQueueBytes);
  std::unique_ptr<NetlinkMonitor> monitor(new NetlinkMonitor(std::move(handler), std::move(socket)));
  if (!monitor->wake_.valid()) return last_error();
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
  std::array<pollfd, 2> waiting{pollfd{socket_.fd(), POLLIN, 0}, pollfd{wake_.fd(), POLLIN, 0}};
  while (true) {
    if (::poll(waiting.data(), waiting.size(), -1) < 0 && errno != EINTR) return;
    if (waiting[1].revents != 0) return;
    const bool is_complete = socket_.drain([&](const NetlinkFrame& frame) {
      const NetlinkMessage message = parse_netlink(frame);
      if (!std::holds_alternative<std::monostate>(message.object)) handler_(message);
    });
    if (!is_complete) handler_(NetlinkMessage());
  }
}

}  // namespace trireme::linux
