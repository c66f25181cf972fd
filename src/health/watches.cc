#include "health/watches.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "client/broken_watches.h"
#include "client/time_limit.h"

namespace trireme::health {
namespace {

using client::BrokenWatches;

/// Longer than a server's restart. With the 30 s in which pings find a silent connection, it stays below 45 s.
constexpr Duration kStaleAfter = std::chrono::seconds(8);
constexpr Duration kWatchCheckInterval = std::chrono::seconds(2);

class WatchCheck {
 public:
  WatchCheck(Supervisor& parts, client::Client client, std::shared_ptr<Clock> clock)
      : clock_(std::move(clock)), client_(client::with_time_limit(std::move(client), clock_, kWatchCheckInterval)) {
    watches_.on_first_failure([&parts] { parts.wake(PartName::kWatches); });
  }
  ~WatchCheck() { watches_.on_first_failure(nullptr); }
  WatchCheck(const WatchCheck&) = delete;
  WatchCheck& operator=(const WatchCheck&) = delete;

  Outcome run(const std::stop_token& stop) {
    if (watches_.list().empty()) {
      was_ready_ = true;
      return {};
    }
    const bool is_ready = client_.raw().get_path("/readyz", stop).ok();
    if (!std::exchange(was_ready_, is_ready) && is_ready) {
      watches_.retry_now();
      return {{}, kWatchCheckInterval};  // An outage that is over is not published.
    }
    std::vector<BrokenWatches::Watch> stale = watches_.list();
    std::erase_if(stale, [&](const auto& watch) { return clock_->monotonic() - watch.since < kStaleAfter; });
    if (stale.empty()) return {{}, kWatchCheckInterval};
    // The first by name, so that the problem stays the same and is published once.
    const auto first = std::ranges::min_element(stale, {}, &BrokenWatches::Watch::resource);
    return {first->failure.with_context("the node sees no changes of " + first->resource), kWatchCheckInterval};
  }

 private:
  BrokenWatches& watches_ = BrokenWatches::of_process();
  const std::shared_ptr<Clock> clock_;
  client::Client client_;
  bool was_ready_ = true;
};

}  // namespace

void add_watches_part(Supervisor& parts, client::Client client, std::shared_ptr<Clock> clock) {
  parts.add(
      {.name = PartName::kWatches,
       .remedy = "Check the API server, and any balancer or proxy in front of it. Running pods continue meanwhile",
       .reconcile =
           std::bind_front(&WatchCheck::run, std::make_shared<WatchCheck>(parts, std::move(client), std::move(clock))),
       .check = Check::by_reconciling()});
}

}  // namespace trireme::health
