#include "simulator/fake_nodes.h"

#include <fmt/format.h>

#include "base/thread_name.h"
#include "simulator/hollow_nodes.h"

namespace trireme::simulator {

Status check_fake_nodes(int count) {
  if (count >= 0 && count <= kMostFakeNodes) return {};
  return Status::bad_request(fmt::format("{} is not between 0 and {}", count, kMostFakeNodes));
}

std::jthread run_fake_nodes(int count, bool beside_real_nodes, std::shared_ptr<net::Transport> transport,
                            std::shared_ptr<Clock> clock) {
  using std::chrono::milliseconds;
  HollowNodesOptions options{.count = count,
                             .name_prefix = "fake-",
                             .marker = "trireme.io/fake-node",
                             .is_tainted = beside_real_nodes,
                             .join_within = milliseconds(count),
                             .start_min = milliseconds(10),
                             .start_max = milliseconds(100),
                             .stop_min = milliseconds(10),
                             .stop_max = milliseconds(100),
                             .work_min = milliseconds(1000),
                             .work_max = milliseconds(2000)};
  auto raw = std::make_shared<client::RawClient>(std::move(transport), "trireme-fake-nodes");
  return named_thread("fake-nodes", [options, raw, clock = std::move(clock)](const std::stop_token& stop) {
    constexpr Duration kPause = milliseconds(50);  // Stepped informers wake no thread.
    client::InformerFactory informers(raw, clock, client::InformerFactory::Stepped());
    HollowNodes nodes(client::Client(raw), informers, clock, Random(1), options);
    informers.start();
    while (clock->sleep_for(kPause, stop)) {
      while (informers.pump() && !stop.stop_requested()) continue;
      for (const Duration now = clock->monotonic(); nodes.due() <= now && !stop.stop_requested();) nodes.step();
    }
  });
}

}  // namespace trireme::simulator
