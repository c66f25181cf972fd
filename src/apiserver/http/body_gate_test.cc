#include "apiserver/http/body_gate.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <future>

#include "api/codec.h"
#include "api/types/corev1.h"
#include "apiserver/webhook/waiting.h"
#include "support/virtual_clock.h"

namespace trireme::apiserver {
namespace {

class BodyGateTest : public ::testing::Test {
 protected:
  static net::Request request_with(std::string body, std::string type = "application/json") {
    net::Request request{.method = "POST"};
    request.headers.set("Content-Type", std::move(type));
    request.body = std::move(body);
    return request;
  }
  /// Has more than half of the gate's values.
  static net::Request large_list() { return request_with(fmt::format("[{}]", fmt::join(std::vector(7000, 0), ","))); }

  /// Whether a large request on another thread gets a pass. The clock runs until that is decided.
  bool passes(const std::string& user) {
    auto entered = std::async(std::launch::async, [&] { return gate_.enter(large_list(), user).ok(); });
    while (entered.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready) clock_->advance(Seconds(1));
    return entered.get();
  }

  const std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  BodyGate gate_{10'000, clock_};
};

TEST_F(BodyGateTest, LongTextsNeedNoTurn) {
  api::corev1::ConfigMap map;
  for (int i = 0; i < 3000; ++i) map.data["csv"] += "1,0,1\n";
  const std::string proto = "application/vnd.kubernetes.protobuf";
  EXPECT_EQ(*gate_.enter(request_with(api::encode_json(map)), "alice"), nullptr);
  EXPECT_EQ(*gate_.enter(request_with(api::encode_proto(map), proto), "alice"), nullptr);
  map.metadata.finalizers.resize(9000);
  EXPECT_NE(*gate_.enter(request_with(api::encode_json(map)), "alice"), nullptr);
  EXPECT_NE(*gate_.enter(request_with(api::encode_proto(map), proto), "alice"), nullptr);
}

TEST_F(BodyGateTest, CountsValuesButNotTextsInEveryEncoding) {
  for (const std::string line : {"1,0,1\n", "- a: b\n", "[{\"\n"}) {
    for (const int lines : {6000, 110'000}) {
      api::corev1::ConfigMap map;
      for (int i = 0; i < lines; ++i) map.data["text"] += line;
      const std::string json = api::encode_json(map);
      const std::string block = "data:\n text: |\n  " + fmt::to_string(fmt::join(std::vector(lines, line), "  "));
      for (const std::string& body : {json, "# flow\n" + json, block})
        EXPECT_TRUE(gate_.enter(request_with(body, "application/yaml"), "alice").ok()) << body.substr(0, 40);
      EXPECT_TRUE(
          gate_.enter(request_with(api::encode_proto(map), "application/vnd.kubernetes.protobuf"), "alice").ok());
      const std::string lists = fmt::format("\n a: {0}\n b: {0}", large_list().body);
      EXPECT_TRUE(gate_.enter(request_with(block + lists, "application/yaml"), "alice")
                      .status()
                      .is(Reason::kRequestEntityTooLarge));
    }
  }
}

TEST_F(BodyGateTest, ARequestThatWaitsForAWebhookGivesItsTurnToAnotherUser) {
  BodyGate::Pass pass = gate_.enter(large_list(), "alice").value();
  EXPECT_FALSE(passes("webhook"));
  {
    const webhook::Waiting waiting;
    EXPECT_TRUE(passes("webhook"));
    EXPECT_FALSE(passes("alice"));
  }
  EXPECT_FALSE(passes("webhook"));
  pass.reset();
  EXPECT_TRUE(passes("alice"));
}

TEST_F(BodyGateTest, WaitingRequestsOfAllUsersAreBounded) {
  const auto first = gate_.enter(large_list(), "alice");
  const webhook::Waiting first_waits;
  std::jthread([&] {
    const auto second = gate_.enter(large_list(), "bob");
    const webhook::Waiting second_waits;
    EXPECT_FALSE(passes("carol"));
  }).join();
  EXPECT_TRUE(passes("carol"));
}

}  // namespace
}  // namespace trireme::apiserver
