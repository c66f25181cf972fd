#include "linux/nft_watcher.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "base/wakeup.h"

namespace trireme::linux::nft {
namespace {

void watch(Monitor& monitor, const Wakeup& wakeup, const Watcher::Callback& callback, const std::stop_token& stop) {
  const std::stop_callback on_stop(stop, [&] { wakeup.notify(); });
  std::array<pollfd, 2> waits{{{monitor.fd(), POLLIN, 0}, {wakeup.fd(), POLLIN, 0}}};
  while (true) {
    if (::poll(waits.data(), waits.size(), -1) < 0 && errno != EINTR) {
      return log::error("Cannot monitor nftables for changes by other programs", {{"errno", errno}});
    }
    if (stop.stop_requested()) return;
    if (const std::vector<Monitor::Event> events = monitor.read(); !events.empty()) callback(events, stop);
  }
}

}  // namespace

Result<std::unique_ptr<Watcher>> Watcher::start(const char* thread_name, uint32_t own_port_id, Callback callback,
                                                First first) {
  TRY_ASSIGN(Monitor monitor, Monitor::open(own_port_id));
  Wakeup wakeup;
  if (!wakeup.valid()) return Status::internal("cannot monitor nftables: no file descriptor is left");
  auto watcher = std::make_unique<Watcher>();
  watcher->thread_ = named_thread(thread_name, [first, monitor = std::move(monitor), wakeup = std::move(wakeup),
                                                callback = std::move(callback)](const std::stop_token& stop) mutable {
    if (first == First::kOverrun) callback({{.what = Monitor::What::kOverrun}}, stop);
    watch(monitor, wakeup, callback, stop);
  });
  return watcher;
}

bool has_deletion(const std::vector<Monitor::Event>& events, std::string_view table_name) {
  return std::ranges::any_of(events, [&](const Monitor::Event& event) {
    return event.what == Monitor::What::kOverrun ||
           (event.what == Monitor::What::kDeleted && event.table.name == table_name);
  });
}

}  // namespace trireme::linux::nft
