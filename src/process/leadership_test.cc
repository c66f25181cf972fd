#include "process/leadership.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

#include "api/types/coordinationv1.h"
#include "apiserver/api_server.h"
#include "client/kubeconfig.h"
#include "linux/file.h"
#include "process/stop_signals.h"
#include "store/memory_store.h"
#include "support/raw_listener.h"
#include "support/virtual_clock.h"

namespace trireme::process {
namespace {

using api::coordinationv1::Lease;

TEST(LeadershipTest, TakesUpstreamsFlagsAndChecksThem) {
  struct Case {
    std::vector<std::string> words;
    bool good;
  };
  const Case cases[] = {
      {{}, true},
      {{"--leader-elect=false", "--leader-elect-lease-duration=1s"}, true},
      {{"--leader-elect-lease-duration=10s"}, false},
      {{"--leader-elect-retry-period=9s"}, false},
      {{"--leader-elect-retry-period=0s"}, false},
      {{"--leader-elect-resource-lock=endpoints"}, false},
      {{"--leader-elect-resource-name="}, false},
      {{"--leader-elect-lease-duration=900ms", "--leader-elect-renew-deadline=800ms",
        "--leader-elect-retry-period=1ms"},
       false},
      {{"--leader-elect-lease-duration=60s", "--leader-elect-renew-deadline=40s"}, true},
  };
  for (const Case& each : cases) {
    Leadership leadership;
    FlagSet flags("test");
    add_leadership_flags(flags, leadership, "kube-scheduler");
    ASSERT_TRUE(flags.parse(each.words).ok());
    EXPECT_EQ(check(leadership).ok(), each.good) << (each.words.empty() ? "" : each.words.front());
  }
}

TEST(LeadershipTest, TellsWhoLeads) {
  Leadership leadership;
  leadership.options.name = "kube-scheduler";
  EXPECT_TRUE(
      leader_metrics(leadership, false).ends_with("\nleader_election_master_status{name=\"kube-scheduler\"} 0\n"));
  EXPECT_TRUE(leader_metrics(leadership, true).ends_with(" 1\n"));
  leadership.elect = false;
  EXPECT_EQ(leader_metrics(leadership, true), "");
}

class LeadingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    apiserver::Options options;
    options.store = store::memory_store(clock_);
    options.clock = clock_;
    auto server = apiserver::ApiServer::create(std::move(options));
    ASSERT_TRUE(server.ok());
    server_ = std::move(*server);
    client_ = std::make_shared<client::RawClient>(
        std::shared_ptr<net::Transport>(net::in_process_transport(*server_, {})), "test");
    leadership_.options.name = "kube-scheduler";
    leadership_.options.retry_period = std::chrono::milliseconds(10);
  }
  Result<Lease> lease() { return client::Client(client_).get<Lease>("kube-system", "kube-scheduler"); }

  std::shared_ptr<Clock> clock_ = real_clock();
  std::unique_ptr<apiserver::ApiServer> server_;
  std::shared_ptr<client::RawClient> client_;
  Leadership leadership_;
};

TEST_F(LeadingTest, WorksWithTheLeaseAndGivesItBack) {
  std::stop_source stop;
  std::string holder;
  const Status status = run_as_leader(leadership_, client_, clock_, stop.get_token(), [&](std::stop_token token) {
    holder = lease()->spec.holder_identity.value_or("");
    stop.request_stop();
    wait_for_stop(std::move(token));
    return Status();
  });
  EXPECT_TRUE(status.ok()) << status.to_string();
  EXPECT_NE(holder, "");
  EXPECT_EQ(lease()->spec.holder_identity.value_or(""), "");
}

TEST_F(LeadingTest, NothingIsWrittenOnceTheTimeToRenewIsOver) {
  const auto clock = std::make_shared<VirtualClock>();
  client::LeaderElectionOptions options;
  options.name = "kube-scheduler";
  options.identity = "a";
  options.guard = std::make_shared<client::LeaderGuard>(clock);
  client::RawClient worker(client::guarded_transport(net::in_process_transport(*server_, {}), options.guard), "test");
  const auto works = [&] { return worker.get_path("/version").ok(); };
  EXPECT_FALSE(works()) << "it does not lead yet";
  client::LeaderElector elector(client::Client(client_), clock, options);
  ASSERT_TRUE(elector.try_acquire_or_renew());
  EXPECT_TRUE(works());
  clock->advance(std::chrono::seconds(9));
  ASSERT_TRUE(elector.try_acquire_or_renew());
  clock->advance(std::chrono::seconds(9));
  EXPECT_TRUE(works());
  // As after a stop of the whole process, when no thread has run yet that could notice.
  clock->advance(std::chrono::seconds(1));
  EXPECT_FALSE(works());
}

TEST_F(LeadingTest, RenewsUntilTheWorkHasEnded) {
  std::stop_source stop;
  bool renewed = false;
  const Status status = run_as_leader(leadership_, client_, clock_, stop.get_token(), [&](std::stop_token token) {
    stop.request_stop();
    wait_for_stop(std::move(token));
    const std::string before = lease()->metadata.resource_version;
    for (int i = 0; i < 1000 && !renewed; ++i) {
      clock_->sleep_for(std::chrono::milliseconds(10), {});
      renewed = lease()->metadata.resource_version != before;
    }
    return Status();
  });
  EXPECT_TRUE(status.ok()) << status.to_string();
  EXPECT_TRUE(renewed) << "another could lead while this one still works";
  EXPECT_EQ(lease()->spec.holder_identity.value_or(""), "");
}

/// From some time on the answers take longer than a leader may go without renewing.
class SlowServer final : public net::Transport {
 public:
  SlowServer(std::unique_ptr<net::Transport> next, std::shared_ptr<VirtualClock> clock)
      : next_(std::move(next)), clock_(std::move(clock)) {}
  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    if (request.method == "PUT" && late_) {
      ++late_writes;
      give_up.request_stop();
    }
    auto answer = next_->round_trip(request, stop);
    if (request.method == "GET" && slow) {
      clock_->advance(std::chrono::seconds(11));
      late_ = true;
    }
    return answer;
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request&, std::stop_token) override {
    return Status::internal("no streams");
  }
  std::atomic<bool> slow = false;
  std::atomic<int> late_writes = 0;
  std::stop_source give_up;

 private:
  const std::unique_ptr<net::Transport> next_;
  const std::shared_ptr<VirtualClock> clock_;
  std::atomic<bool> late_ = false;
};

TEST_F(LeadingTest, RenewsNothingAfterTheDeadline) {
  auto clock = std::make_shared<VirtualClock>(VirtualClock::kDefaultStart, VirtualClock::Sleep::kAdvances);
  auto wire = std::make_shared<SlowServer>(net::in_process_transport(*server_, {}), clock);
  client::LeaderElectionOptions options;
  options.name = "kube-scheduler";
  options.identity = "a";
  client::LeaderElector elector(client::Client(std::make_shared<client::RawClient>(wire, "test")), clock, options);
  const Status status = elector.run(wire->give_up.get_token(), [&](std::stop_token token) {
    wire->slow = true;
    wait_for_stop(std::move(token));
  });
  EXPECT_TRUE(status.is(Reason::kTimeout)) << status.to_string();
  EXPECT_EQ(wire->late_writes, 0);
}

TEST_F(LeadingTest, ARequestThatHangsEndsBeforeTheDeadline) {
  const test::RawListener silent;
  const std::string file = std::filesystem::temp_directory_path() / ("silent-" + std::to_string(::getpid()));
  client::KubeconfigCluster cluster;
  cluster.server = silent.url();
  ASSERT_TRUE(linux::write_file(file, client::kubeconfig_text("silent", "nobody", cluster, {}), 0600).ok());

  leadership_.options.renew_deadline = std::chrono::milliseconds(200);
  const auto client = connect_for_election(leadership_, file, "test");
  ASSERT_TRUE(client.ok()) << client.status().to_string();
  const Duration begun = clock_->monotonic();
  EXPECT_TRUE((*client)->get_path("/version").status().is(Reason::kTimeout));
  EXPECT_LT(clock_->monotonic() - begun, std::chrono::seconds(5));
  ::unlink(file.c_str());
}

TEST_F(LeadingTest, EndsWhenAnotherTakesTheLease) {
  std::atomic<bool> stopped = false;
  std::atomic<bool> told = false;
  const auto work = [&](std::stop_token token) {
    Status taken;
    do {
      Lease other = *lease();
      other.spec.holder_identity = "another";
      other.spec.lease_duration_seconds = 3600;
      taken = client::Client(client_).update(other).status();
    } while (!taken.ok());
    wait_for_stop(std::move(token));
    stopped = true;
    return Status();
  };
  const Status status = run_as_leader(leadership_, client_, clock_, {}, work, [&] {
    EXPECT_FALSE(stopped) << "the process could end here, without waiting for the work";
    told = true;
  });
  EXPECT_TRUE(told);
  EXPECT_TRUE(status.is(Reason::kTimeout)) << status.to_string();
  EXPECT_TRUE(stopped);
  EXPECT_EQ(lease()->spec.holder_identity.value_or(""), "another");
}

TEST_F(LeadingTest, AFailureToStartEndsIt) {
  const Status status =
      run_as_leader(leadership_, client_, clock_, {}, [](std::stop_token) { return Status::internal("no"); });
  EXPECT_EQ(status.message(), "no");
}

TEST_F(LeadingTest, WithoutElectionThereIsNoLease) {
  leadership_.elect = false;
  EXPECT_TRUE(run_as_leader(leadership_, client_, clock_, {}, [](std::stop_token) { return Status(); }).ok());
  EXPECT_TRUE(lease().status().is(Reason::kNotFound));
}

}  // namespace
}  // namespace trireme::process
