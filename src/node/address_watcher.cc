#include "node/address_watcher.h"

#include <linux/rtnetlink.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

#include "base/descriptor.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "base/wakeup.h"
#include "linux/file.h"
#include "linux/own_addresses.h"

namespace trireme::node {
namespace {

constexpr int kSettleMilliseconds = 250;
constexpr int kRetryMilliseconds = 5000;

class KernelWatcher final : public AddressWatcher {
 public:
  KernelWatcher(AddressWatcherOptions options, Changed changed)
      : options_(std::move(options)), changed_(std::move(changed)), present_(options_.present) {}

  ~KernelWatcher() override {
    wake_.notify();
    if (thread_.joinable()) thread_.join();
  }

  Status begin() {
    socket_ = Descriptor(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
    sockaddr_nl groups{};
    groups.nl_family = AF_NETLINK;
    groups.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE;
    if (!socket_.valid() || !wake_.valid() ||
        ::bind(socket_.get(), reinterpret_cast<sockaddr*>(&groups), sizeof groups) != 0) {
      return linux::errno_status("listen", "rtnetlink", errno);
    }
    thread_ = std::thread([this] {
      name_thread("addresses");
      run();
    });
    return {};
  }

 private:
  /// False when it is time to stop. `milliseconds` -1: until something happens.
  bool wait(int milliseconds) {
    std::array<pollfd, 2> files{pollfd{wake_.fd(), POLLIN, 0}, pollfd{socket_.get(), POLLIN, 0}};
    ::poll(files.data(), files.size(), milliseconds);
    return files[0].revents == 0;
  }

  /// What the messages say is looked up afterwards; also when some were lost (ENOBUFS).
  void drain() const {
    std::array<char, 16384> buffer;
    while (::recv(socket_.get(), buffer.data(), buffer.size(), 0) >= 0 || errno == ENOBUFS || errno == EINTR) {
    }
  }

  bool usable(const std::vector<std::string>& addresses) const {
    if (addresses.empty() || addresses.front() == "127.0.0.1") return false;
    const IpAddress first = IpAddress::parse(addresses.front()).value_or(IpAddress());
    return std::ranges::none_of(options_.pod_ranges, [&](const IpPrefix& range) { return range.contains(first); });
  }

  void run() {
    int patience = -1;
    while (wait(patience)) {
      patience = -1;
      // Addresses come one by one; the sleep ends early only to stop.
      pollfd stop{wake_.fd(), POLLIN, 0};
      if (::poll(&stop, 1, kSettleMilliseconds) > 0) return;
      drain();
      const std::vector<std::string> now = linux::own_addresses();
      if (now == present_ || !usable(now)) continue;
      log::info("This machine's addresses have changed",
                {{"before", present_.front()}, {"now", now.front()}, {"count", now.size()}});
      if (Status status = changed_(now); !status.ok()) {
        log::warning("Not everything follows the machine's addresses yet; will try again", {{"error", status}});
        patience = kRetryMilliseconds;
        continue;
      }
      present_ = now;
    }
  }

  const AddressWatcherOptions options_;
  const Changed changed_;
  std::vector<std::string> present_;
  Descriptor socket_;
  const Wakeup wake_;
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<AddressWatcher>> AddressWatcher::start(AddressWatcherOptions options, Changed changed) {
  auto watcher = std::make_unique<KernelWatcher>(std::move(options), std::move(changed));
  TRY(watcher->begin());
  return std::unique_ptr<AddressWatcher>(std::move(watcher));
}

}  // namespace trireme::node
