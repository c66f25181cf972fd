#include "apiserver/http/user_loads.h"

#include <gtest/gtest.h>

#include "net/server_exchange.h"
#include "support/virtual_clock.h"

namespace trireme::apiserver {
namespace {

class UserLoadsTest : public ::testing::Test {
 protected:
  /// Null if the request is refused.
  std::unique_ptr<RequestContext> admit(const std::string& user, const std::string& verb) {
    const auto exchange = std::make_shared<net::ServerExchange>(net::Request(), std::weak_ptr<net::Waker>(), 0);
    auto context = std::make_unique<RequestContext>(exchange, nullptr, clock_, api::system_random);
    context->user.name = user;
    context->info.verb = verb;
    return loads_.admit(*context).ok() ? std::move(context) : nullptr;
  }

  test::VirtualClock clock_;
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
  ASSERT_TRUE(own);
  own->exchange()->respond(200, {}, std::string(200, 'x'));
  EXPECT_FALSE(admit("alice", "get"));
  EXPECT_TRUE(admit("bob", "get"));
  const auto send = [&](size_t bytes) {
    net::OutputQueue sent;
    static_cast<net::ServerExchange&>(*own->exchange()).take(bytes, sent);
  };
  send(199);
  EXPECT_FALSE(admit("alice", "get"));
  send(1);
  EXPECT_TRUE(admit("alice", "get"));
}

}  // namespace
}  // namespace trireme::apiserver
