#include "controlplane/elected.h"

#include <gtest/gtest.h>

#include <atomic>

#include "support/eventually.h"
#include "support/in_process_api.h"

namespace trireme::controlplane {
namespace {

/// A component that notes its terms, on one of several servers.
struct Worker {
  std::atomic<int> begun = 0;
  std::atomic<int> ended = 0;
  std::shared_ptr<client::RawClient> client;  ///< Of the last term; to be read when it has ended.
  std::unique_ptr<Elected> elected;

  void join(apiserver::ApiServer& server) {
    client::LeaderElectionOptions options;
    options.retry_period = std::chrono::milliseconds(10);
    elected = std::make_unique<Elected>(
        "kube-scheduler", net::in_process_transport(server, {}), real_clock(),
        [this](const auto& connected, const auto&, const std::stop_token&) {
          client = connected;
          ++begun;
          return Status();
        },
        [this] { ++ended; }, options);
  }
};

constexpr test::Eventually soon{.limit = std::chrono::seconds(10)};

TEST(ElectedTest, OneWorksAndAnotherFollowsWhenItStops) {
  const auto server = test::start_api_server();
  Worker a;
  a.join(*server);
  ASSERT_TRUE(soon([&] { return a.begun == 1; }));
  EXPECT_TRUE(a.client->get_path("/version").ok());
  Worker b;
  b.join(*server);
  a.elected->stop();
  EXPECT_EQ(a.ended, 1);
  EXPECT_FALSE(a.client->get_path("/version").ok()) << "its term is over";
  EXPECT_TRUE(soon([&] { return b.begun == 1; }));
  EXPECT_EQ(a.begun, 1);
  b.elected->stop();
}

}  // namespace
}  // namespace trireme::controlplane
