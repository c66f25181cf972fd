#include "kubelet/node/node_agent.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <thread>

#include "api/conditions.h"
#include "api/types/coordinationv1.h"
#include "client/testing/scripted_transport.h"
#include "kubelet/cri/hollow_runtime.h"
#include "net/transport.h"
#include "support/eventually.h"
#include "support/in_process_api.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Node;

constexpr test::Eventually until{.limit = std::chrono::seconds(10)};

/// Fails the requests for which `fault` fails, and passes the others on.
class FaultyWire final : public net::Transport {
 public:
  FaultyWire(net::Transport& next, std::function<Status(const net::Request&)> fault)
      : next_(next), fault_(std::move(fault)) {}
  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    TRY(fault_(request));
    return next_.round_trip(request, stop);
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return next_.open(request, stop);
  }

 private:
  net::Transport& next_;
  const std::function<Status(const net::Request&)> fault_;
};

class NodeAgentTest : public testing::Test {
 protected:
  static KubeletOptions options() {
    KubeletOptions options;
    options.node_name = "n1";
    options.root_dir = "/tmp";
    return options;
  }
  static MachineInfo machine() {
    MachineInfo machine;
    machine.kernel_version = "6.1";
    machine.memory_bytes = uint64_t{1} << 30;
    return machine;
  }
  api::corev1::NodeCondition ready() {
    const auto node = client_.get<Node>("", "n1");
    return node.ok() ? *api::find_condition(node->status.conditions, "Ready") : api::corev1::NodeCondition();
  }
  std::unique_ptr<NodeAgent> start_remote(const std::shared_ptr<net::Transport>& wire) {
    auto remote = std::make_unique<NodeAgent>(
        kubelet_, "n1", machine(), std::vector<std::string>{"192.0.2.1"},
        client::Client(std::make_shared<client::RawClient>(wire, "kubelet", false)), runtime_, clock_, &events_);
    remote->start(10250);
    return remote;
  }
  bool in_time(const std::function<bool()>& holds) {
    return until([&] {
      clock_->advance(Seconds(1));
      return holds();
    });
  }
  bool renews_for_a_minute() {
    const api::MicroTime goal(clock_->now() + Seconds(60));
    return in_time([&] {
      const auto lease = client_.get<api::coordinationv1::Lease>("kube-node-lease", "n1");
      return lease.ok() && lease->spec.renew_time > goal;
    });
  }
  void register_and_stop() {
    agent_.start(10250);
    ASSERT_TRUE(until([&] { return ready().status == "True"; }));
    agent_.stop();
    ASSERT_TRUE(set_unknown().ok());
  }
  Result<Node> set_unknown() {
    return client_.patch<Node>(
        "", "n1", client::PatchType::kStrategicMerge,
        R"({"status":{"conditions":[{"type":"Ready","status":"Unknown","lastTransitionTime":"2020-01-01T00:00:00Z"}]}})",
        "status");
  }

  const std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  client::Client client_{test::connect(*server_)};
  // It stands still: nothing is reported only because time has passed.
  const std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  client::EventBroadcaster broadcaster_{client_, clock_};
  client::EventRecorder events_ = broadcaster_.recorder("kubelet", "n1");
  const std::shared_ptr<cri::HollowRuntime> runtime_ = std::make_shared<cri::HollowRuntime>(clock_);
  KubeletOptions kubelet_ = options();
  NodeAgent agent_{kubelet_, "n1", machine(), {"192.0.2.1"}, client_, runtime_, clock_, &events_};
};

TEST_F(NodeAgentTest, CloudControllerInitializesTheNodeAndOwnsItsAddresses) {
  kubelet_.cloud_provider = "external";
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return client_.get<Node>("", "n1").ok(); }));
  const auto changed = client_.patch<Node>(
      "", "n1", client::PatchType::kMerge,
      R"({"status":{"addresses":[{"type":"ExternalIP","address":"198.51.100.1"}],"nodeInfo":{"kernelVersion":""}}})",
      "status");
  ASSERT_TRUE(changed.ok());
  EXPECT_EQ(changed->spec.taints.at(0).key, "node.cloudprovider.kubernetes.io/uninitialized");
  Node node;
  ASSERT_TRUE(until([&] {
    node = client_.get<Node>("", "n1").value();
    agent_.observe(node);
    return node.status.node_info.kernel_version == "6.1";
  }));
  EXPECT_EQ(node.status.addresses.at(0).address, "198.51.100.1");
}

TEST_F(NodeAgentTest, RestoresTheLabelsOfThePlatform) {
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return ready().status == "True"; }));
  const auto changed =
      client_.patch<Node>("", "n1", client::PatchType::kMerge,
                          R"({"metadata":{"labels":{"kubernetes.io/os":"plan9","kubernetes.io/hostname":"mine"}}})");
  ASSERT_TRUE(changed.ok());
  agent_.observe(*changed);
  const auto label = [&](const char* key) {
    return std::string(client_.get<Node>("", "n1")->metadata.labels.get(key));
  };
  EXPECT_TRUE(in_time([&] { return label("kubernetes.io/os") == "linux"; }));
  EXPECT_EQ(label("kubernetes.io/hostname"), "mine");
}

TEST_F(NodeAgentTest, ReturningFromAnOutageIsOneTransition) {
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return ready().status == "True"; }));
  clock_->advance(std::chrono::seconds(3));
  const auto lost = set_unknown();
  ASSERT_TRUE(lost.ok());
  agent_.observe(*lost);
  ASSERT_TRUE(until([&] { return ready().status == "True"; }));
  const api::Time returned(clock_->now());
  EXPECT_EQ(ready().last_transition_time, returned);

  clock_->advance(std::chrono::seconds(3));
  agent_.observe(*lost);
  ASSERT_TRUE(until([&] { return ready().last_heartbeat_time == api::Time(clock_->now()); }));
  EXPECT_EQ(ready().last_transition_time, returned);
}

TEST_F(NodeAgentTest, AReportBeforeTheWatchShowsAnOutageIsATransitionToo) {
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return ready().status == "True"; }));
  clock_->advance(std::chrono::seconds(3));
  ASSERT_TRUE(set_unknown().ok());
  agent_.set_addresses({"192.0.2.2"});
  ASSERT_TRUE(until([&] { return ready().status == "True"; }));
  EXPECT_EQ(ready().last_transition_time, api::Time(clock_->now()));
}

TEST_F(NodeAgentTest, AReportIsOneRequestAndOtherWritersCannotStarveIt) {
  const auto wire = std::make_shared<client::ScriptedTransport>();
  wire->answer({201, {}, R"({"metadata":{"resourceVersion":"7"}})"});
  for (int i = 0; i < 2; ++i) wire->answer({200, {}, "{}"});  // The lease is read and written.
  const auto remote = start_remote(wire);
  EXPECT_TRUE(wire->wait_for_requests(3));
  remote->report_now();
  EXPECT_TRUE(wire->wait_for_requests(4));
  EXPECT_THAT(wire->last().body, testing::HasSubstr(R"("resourceVersion":"7")"));
  wire->answer({409, {}, R"({"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Conflict","code":409})"});
  wire->answer({200, {}, R"({"metadata":{"resourceVersion":"8"}})"});
  EXPECT_TRUE(wire->wait_for_requests(6));
  EXPECT_EQ(wire->last().target, "/api/v1/nodes/n1/status");
  EXPECT_THAT(wire->last().body, testing::Not(testing::HasSubstr("resourceVersion")));
  wire->answer({200, {}, "{}"});
}

TEST_F(NodeAgentTest, ANodeThatIsNotSchedulableRegistersCordoned) {
  kubelet_.register_schedulable = false;
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return client_.get<Node>("", "n1").ok(); }));
  EXPECT_TRUE(client_.get<Node>("", "n1")->spec.unschedulable);
}

TEST_F(NodeAgentTest, WhatSomebodyWipedOffTheStatusIsReportedAtOnce) {
  agent_.start(10250);
  const auto is_complete = [&] {
    const auto node = client_.get<Node>("", "n1");
    if (!node.ok()) return false;
    agent_.observe(*node);
    return node->status.daemon_endpoints.kubelet_endpoint.port == 10250 &&
           node->status.node_info.kernel_version == "6.1";
  };
  ASSERT_TRUE(until(is_complete));
  // A client that sends its whole struct to add one capacity.
  const auto wipe = [&] {
    const auto wiped = client_.patch<Node>(
        "", "n1", client::PatchType::kStrategicMerge,
        R"({"status":{"daemonEndpoints":{"kubeletEndpoint":{"Port":0}},"nodeInfo":{"kernelVersion":""}}})", "status");
    ASSERT_TRUE(wiped.ok()) << wiped.status().to_string();
    ASSERT_EQ(wiped->status.daemon_endpoints.kubelet_endpoint.port, 0);
  };
  wipe();
  ASSERT_TRUE(until(is_complete));

  // Whoever does it again may be another node of this name, which answers each correction with its own.
  wipe();
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(is_complete());
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  clock_->advance(kubelet_.node_status_update_frequency);
  EXPECT_TRUE(until(is_complete));
}

TEST_F(NodeAgentTest, ACapacityThatIsTakenAwayDuringAReportStaysAway) {
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return client_.get<Node>("", "n1").ok(); }));
  const auto write = [&](const std::string& amount) {
    return client_.patch<Node>("", "n1", client::PatchType::kMerge,
                               R"({"status":{"capacity":{"example.com/dongle":)" + amount + "}}}", "status");
  };
  const auto with = write("\"5\"");
  ASSERT_TRUE(with.ok()) << with.status().to_string();
  ASSERT_TRUE(write("null").ok());
  agent_.observe(*with);
  // The report that still counts it.
  ASSERT_TRUE(until([&] { return client_.get<Node>("", "n1")->status.allocatable.contains("example.com/dongle"); }));
  const auto node = client_.get<Node>("", "n1");
  EXPECT_FALSE(node->status.capacity.contains("example.com/dongle"));
  agent_.observe(*node);
  EXPECT_TRUE(until([&] { return !client_.get<Node>("", "n1")->status.allocatable.contains("example.com/dongle"); }));
}

TEST_F(NodeAgentTest, LeaseIsRenewedWhileAStatusGetsNoAnswer) {
  register_and_stop();
  std::stop_source answer;
  const auto remote =
      start_remote(std::make_shared<FaultyWire>(client_.raw().transport(), [&](const net::Request& request) {
        if (request.target.ends_with("/status")) real_clock()->sleep_for(Seconds(60), answer.get_token());
        return Status();
      }));
  EXPECT_TRUE(renews_for_a_minute());
  EXPECT_EQ(ready().status, "Unknown");
  answer.request_stop();
}

TEST_F(NodeAgentTest, RefusedLabelsStopNeitherLeaseNorStatusAndAreWrittenLater) {
  register_and_stop();
  kubelet_.node_labels = {{"rack", "a"}};
  std::atomic<bool> refuses = true;
  const auto remote =
      start_remote(std::make_shared<FaultyWire>(client_.raw().transport(), [&](const net::Request& request) {
        return refuses && request.body.contains("rack") ? Status::internal("the webhook is down") : Status();
      }));
  EXPECT_TRUE(renews_for_a_minute());
  EXPECT_TRUE(in_time([&] { return ready().status == "True"; }));
  refuses = false;
  EXPECT_TRUE(in_time([&] { return client_.get<Node>("", "n1")->metadata.labels.contains("rack"); }));
}

TEST_F(NodeAgentTest, ARuntimeIsDownOnlyAfterThirtySecondsWithoutAnAnswer) {
  agent_.start(10250);
  ASSERT_TRUE(until([&] { return ready().status == "True"; }));
  runtime_->set_fault([](const std::string&) { return Status::unavailable("it restarts"); });
  agent_.set_addresses({"192.0.2.2"});
  ASSERT_TRUE(until([&] { return client_.get<Node>("", "n1")->status.addresses.at(0).address == "192.0.2.2"; }));
  EXPECT_EQ(ready().status, "True");
  clock_->advance(Seconds(30));
  agent_.report_now();
  EXPECT_TRUE(until([&] { return ready().message == "container runtime is down"; }));
  EXPECT_TRUE(renews_for_a_minute());
}

}  // namespace
}  // namespace trireme::kubelet
