#pragma once

#include <functional>
#include <memory>
#include <thread>

#include "base/result.h"
#include "base/wakeup.h"
#include "linux/netlink_parse.h"
#include "linux/netlink_socket.h"

namespace trireme::linux {

/// Reports what changes among the links, addresses, routes and neighbours of the network namespace it was started in.
class NetlinkMonitor {
 public:
  /// Called on the monitor's own thread; it only takes note and returns. A message without an object means that
  /// reports were lost (the kernel's queue was full): everything may have changed.
  using Handler = std::function<void(const NetlinkMessage&)>;

  static Result<std::unique_ptr<NetlinkMonitor>> start(Handler handler);
  /// Stops the thread and waits for a call that is under way.
  ~NetlinkMonitor();
  NetlinkMonitor(const NetlinkMonitor&) = delete;
  NetlinkMonitor& operator=(const NetlinkMonitor&) = delete;

 private:
  NetlinkMonitor(Handler handler, NetlinkSocket socket) : handler_(std::move(handler)), socket_(std::move(socket)) {}
  void run();

  const Handler handler_;
  NetlinkSocket socket_;
  const Wakeup wake_;  ///< Ends the wait.
  std::thread thread_;
};

}  // namespace trireme::linux
