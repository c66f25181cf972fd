#include "node/address_watcher.h"

#include <linux/rtnetlink.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <mutex>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "base/wakeup.h"
#include "linux/file.h"
#include "linux/netlink_socket.h"
#include "linux/own_addresses.h"

namespace trireme::node {
namespace {

constexpr int kSettleMilliseconds = 250;
constexpr int kRetryMilliseconds = 5000;
constexpr uint32_t kNotices =
    RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE;

class KernelWatcher final : public AddressWatcher {
 public:
  KernelWatcher(AddressWatcherOptions options, Changed changed)
      : options_(std::move(options)), changed_(std::move(changed)), present_(options_.present) {}

  ~KernelWatcher() override {
    wake_.notify();
    if (thread_.joinable()) thread_.join();
  }

  Status begin() {
    if (!socket_.valid() || !wake_.valid()) return linux::errno_status("listen", "rtnetlink", errno);
    thread_ = std::thread([this] {
      name_thread("addresses");
      run();
    });
    return {};
  }

  Status check() const override {
    const std::lock_guard lock(mutex_);
    return failure_;
  }

 private:
  void note(Status outcome) {
    const std::lock_guard lock(mutex_);
    failure_ = std::move(outcome);
  }

  void note_offline(bool is_offline) {
    if (!options_.on_offline) return;
    std::string local;
    for (const auto& [name, addresses] : is_offline ? linux::interface_addresses() : linux::InterfaceAddresses()) {
      if (!is_machine_address(addresses.front(), options_.pod_ranges)) local = addresses.front();
    }
    if (std::exchange(offline_address_, local) != local) options_.on_offline(local);
  }

  /// False when it is time to stop. `milliseconds` -1: until something happens.
  bool wait(int milliseconds) {
    std::array<pollfd, 2> files{pollfd{wake_.fd(), POLLIN, 0}, pollfd{socket_.fd(), POLLIN, 0}};
    ::poll(files.data(), files.size(), milliseconds);
    return files[0].revents == 0;
  }

  void run() {
    int patience = -1;
    while (wait(patience)) {
      patience = -1;
      // Addresses come one by one; the sleep ends early only to stop.
      pollfd stop{wake_.fd(), POLLIN, 0};
      if (::poll(&stop, 1, kSettleMilliseconds) > 0) return;
      socket_.drain([](const linux::NetlinkFrame&) {});  // The addresses are read below, so the notices are not needed.
      const std::vector<std::string> now = options_.interface.empty()
                                               ? linux::own_addresses()
                                               : linux::addresses_on(linux::interface_addresses(), options_.interface);
      note_offline(now.empty() || !is_machine_address(now.front(), options_.pod_ranges));
      if (now.empty()) continue;
      if (now == present_) note({});
      if (now == present_ || !is_machine_address(now.front(), options_.pod_ranges)) continue;
      log::info("This machine's addresses have changed",
                {{"before", present_.front()}, {"now", now.front()}, {"count", now.size()}});
      if (Status status = changed_(now); !status.ok()) {
        log::warning("Not everything follows the machine's addresses yet; will try again", {{"error", status}});
        note(status.with_context("this machine's new address is not in use yet"));
        patience = kRetryMilliseconds;
        continue;
      }
      note({});
      present_ = now;
    }
  }

  const AddressWatcherOptions options_;
  const Changed changed_;
  std::vector<std::string> present_;
  std::string offline_address_;
  mutable std::mutex mutex_;
  Status failure_;
  const linux::NetlinkSocket socket_{NETLINK_ROUTE, kNotices};
  const Wakeup wake_;
  std::thread thread_;
};

}  // namespace

bool is_machine_address(const std::string& address, const std::vector<IpPrefix>& pod_ranges) {
  const IpAddress parsed = IpAddress::parse(address).value_or(IpAddress());
  return address != "127.0.0.1" &&
         std::ranges::none_of(pod_ranges, [&](const IpPrefix& range) { return range.contains(parsed); });
}

Result<std::unique_ptr<AddressWatcher>> AddressWatcher::start(AddressWatcherOptions options, Changed changed) {
  auto watcher = std::make_unique<KernelWatcher>(std::move(options), std::move(changed));
  TRY(watcher->begin());
  return std::unique_ptr<AddressWatcher>(std::move(watcher));
}

}  // namespace trireme::node
