#include "health/watches.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/types/corev1.h"
#include "client/broken_watches.h"
#include "client/informer_factory.h"
#include "support/eventually.h"
#include "support/virtual_clock.h"

namespace trireme::health {
namespace {

/// Lists nothing, and refuses every watch.
struct WatchRefuser final : net::Transport {
  Result<net::Response> round_trip(const net::Request& request, std::stop_token) override {
    return net::Response{request.target != "/readyz" || is_ready ? 200 : 500, {}, "{}"};
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request&, std::stop_token) override {
    ++watches;
    return Status::unavailable("refused");
  }
  std::atomic<bool> is_ready = true;
  std::atomic<int> watches = 0;
};

class WatchesPartTest : public testing::Test {
 protected:
  WatchesPartTest() {
    add_watches_part(parts_, client::Client(client_), clock_);
    EXPECT_TRUE(parts_.first_attempt(PartName::kWatches).ok());
    informers_->informer<api::corev1::Pod>();
  }
  bool advance_until(const std::function<bool()>& holds) {
    return test::Eventually()([&] {
      clock_->advance(std::chrono::seconds(1));
      return holds();
    });
  }

  const std::shared_ptr<WatchRefuser> server_ = std::make_shared<WatchRefuser>();
  const std::shared_ptr<client::RawClient> client_ = std::make_shared<client::RawClient>(server_, "test", false);
  const std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  Supervisor parts_{"n1", clock_, {}, [] {}};
  /// Their clock stands still, so no back-off ends by itself.
  std::optional<client::InformerFactory> informers_{std::in_place, client_, std::make_shared<test::VirtualClock>()};
};

TEST_F(WatchesPartTest, BrokenWatchIsAProblemUntilItsInformerEnds) {
  informers_->start();
  ASSERT_TRUE(advance_until([&] { return !parts_.problems().empty(); }));
  EXPECT_EQ(parts_.problems().at(0).cause, "the node sees no changes of pods: refused");
  EXPECT_EQ(server_->watches, 1) << "a server that is ready and refuses watches gets the usual back-off";
  informers_.reset();
  EXPECT_TRUE(advance_until([&] { return parts_.problems().empty(); }));
}

TEST_F(WatchesPartTest, BackOffEndsWhenTheServerReturns) {
  server_->is_ready = false;
  informers_->start();
  ASSERT_TRUE(advance_until([&] { return !parts_.problems().empty(); }));
  server_->is_ready = true;
  EXPECT_TRUE(advance_until([&] { return server_->watches == 2; }));
}

TEST(BrokenWatchesTest, WatchThatFailsAgainAtOnceWasBrokenAllAlong) {
  using std::chrono::seconds;
  client::BrokenWatches watches;
  const Status failure = Status::unavailable("refused");
  watches.failed(nullptr, "pods", failure, seconds(1));
  watches.opened(nullptr, seconds(10));
  EXPECT_TRUE(watches.list().empty());
  watches.failed(nullptr, "pods", failure, seconds(10));
  EXPECT_EQ(watches.list().at(0).since, seconds(1));
  watches.opened(nullptr, seconds(20));
  watches.failed(nullptr, "pods", failure, seconds(60));
  EXPECT_EQ(watches.list().at(0).since, seconds(60));
}

}  // namespace
}  // namespace trireme::health
