#include "apiserver/http/user_loads.h"

#include <gtest/gtest.h>

#include "api/scheme.h"
#include "apiserver/http/metrics.h"
#include "apiserver/http/views.h"
#include "net/server_exchange.h"
#include "support/virtual_clock.h"

namespace trireme::apiserver {
namespace {

class UserLoadsTest : public ::testing::Test {
 protected:
  /// Null if the request is refused.
  std::unique_ptr<RequestContext> admit(const std::string& user, const std::string& verb) {
    const auto exchange = std::make_shared<net::ServerExchange>(net::Request(), std::weak_ptr<net::Waker>(), 0);
    auto context = std::make_unique<RequestContext>(exchange, metrics_, clock_, api::system_random);
    context->user.name = user;
    context->info.verb = verb;
    return loads_.admit(*context).ok() ? std::move(context) : nullptr;
  }

  test::VirtualClock clock_;
  const std::shared_ptr<Metrics> metrics_ = std::make_shared<Metrics>(clock_.now());
  UserLoads loads_{/*max_watches=*/1, /*max_unsent_bytes=*/100};
};

TEST_F(UserLoadsTest, AWatchCountsUntilItEnds) {
  auto first = admit("alice", "watch");
  EXPECT_FALSE(admit("alice", "watch"));
  EXPECT_TRUE(admit("alice", "get"));
  EXPECT_TRUE(admit("bob", "watch"));
  first.reset();
  EXPECT_TRUE(admit("alice", "watch"));
}

TEST_F(UserLoadsTest, AnUnreadAnswerCountsUnlessItsBytesAreShared) {
  const SharedBytes cached = share(std::string(200, 'x'));
  const auto shared = admit("alice", "get");
  shared->exchange()->respond(200, {}, std::vector{cached});
  const auto own = admit("alice", "get");
  EXPECT_FALSE(own->load->is_behind());
  own->exchange()->respond(200, {}, std::string(200, 'x'));
  EXPECT_FALSE(admit("alice", "watch"));
  EXPECT_TRUE(admit("bob", "watch"));
  const auto send = [&](size_t bytes) {
    net::OutputQueue sent;
    static_cast<net::ServerExchange&>(*own->exchange()).take(bytes, sent);
  };
  send(199);
  EXPECT_FALSE(admit("alice", "watch"));
  send(1);
  EXPECT_TRUE(admit("alice", "watch"));
}

TEST_F(UserLoadsTest, AUserWhoIsBehindGetsSmallAnswersUntilTheReserveIsUnreadToo) {
  const auto list = admit("alice", "list");
  list->exchange()->respond(200, {}, std::string(1000, 'x'));
  const auto second_list = admit("alice", "list");
  ASSERT_TRUE(second_list);
  EXPECT_EQ(admit_large_answer(*second_list).code(), 429);
  auto lease = admit("alice", "update");
  ASSERT_TRUE(lease);
  lease->exchange()->respond(200, {}, std::string(26, 'x'));
  EXPECT_FALSE(admit("alice", "update"));
  lease.reset();
  EXPECT_TRUE(admit("alice", "update"));
}

TEST_F(UserLoadsTest, ADeletedCollectionIsNeverAnsweredWithARefusal) {
  const auto unread = admit("alice", "list");
  unread->exchange()->respond(200, {}, std::string(1000, 'x'));
  api::corev1::ConfigMap large;
  large.data["a"] = std::string(300'000, 'x');
  ListPage page;
  page.items.push_back(std::make_shared<CachedObject>("key", 1, api::Object::of(large)));
  const auto status_of = [&](const std::string& verb) {
    const auto context = admit("alice", verb);
    respond_list(*context, api::resource_of<api::corev1::ConfigMap>(), page, clock_);
    return static_cast<net::ServerExchange&>(*context->exchange()).take_head()->status;
  };
  EXPECT_EQ(status_of("list"), 429);
  EXPECT_EQ(status_of("deletecollection"), 200);
}

}  // namespace
}  // namespace trireme::apiserver
