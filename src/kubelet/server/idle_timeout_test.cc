#include "kubelet/server/idle_timeout.h"

#include <gtest/gtest.h>

#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

struct UpgradedExchange final : net::Exchange {
  const net::Request& request() const override { return head; }
  std::string take_body() override { return {}; }
  void respond(int, net::Headers, std::vector<SharedBytes>) override {}
  void start(int, net::Headers) override {}
  size_t write(SharedBytes) override { return 0; }
  void finish() override {}
  void abort() override { aborted = true; }
  bool upgrade(net::Headers, Input given) override {
    input = std::move(given);
    return true;
  }
  bool closed() const override { return aborted; }
  void on_closed(std::function<void()>) override {}
  void on_drained(std::function<void()>) override {}

  net::Request head;
  Input input;
  bool aborted = false;
};

TEST(IdleTimeout, EndsAStreamOnlyAfterSilenceInBothDirections) {
  using std::chrono::minutes;
  const auto clock = std::make_shared<VirtualClock>();
  const auto client = std::make_shared<UpgradedExchange>();
  const auto stream = with_idle_timeout(client, clock, minutes(5));
  ASSERT_TRUE(stream->upgrade({}, [](std::string_view) { return true; }));
  clock->advance(minutes(4));
  client->input("ls\n");
  clock->advance(minutes(4));
  stream->write(share("file\n"));
  clock->advance(minutes(4));
  EXPECT_FALSE(client->aborted);
  clock->advance(minutes(1));
  EXPECT_TRUE(client->aborted);
}

}  // namespace
}  // namespace trireme::kubelet
