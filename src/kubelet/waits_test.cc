// What a whole kubelet does while pods make it wait, and when it is restarted meanwhile.

#include <gmock/gmock.h>

#include <atomic>
#include <future>

#include "api/conditions.h"
#include "kubelet/pods/stop_record.h"
#include "support/forwarding_clock.h"
#include "support/hollow_kubelet.h"
#include "support/raw_listener.h"

namespace trireme::kubelet {
namespace {

/// The real clock, with its monotonic time ahead.
class LaterClock final : public test::ForwardingClock {
 public:
  explicit LaterClock(Duration ahead) : ahead_(ahead) {}
  Duration monotonic() const override { return ForwardingClock::monotonic() + ahead_; }

 private:
  const Duration ahead_;
};

class WaitsTest : public HollowKubeletTest {
 protected:
  static constexpr test::Eventually patiently{.limit = std::chrono::seconds(50)};
  static constexpr int kManyPods = 260;
  static constexpr const char* kGraceOfAnHour = "terminationGracePeriodSeconds: 3600";
  static constexpr const char* kSleepingHook = "lifecycle: {preStop: {sleep: {seconds: 1000}}}";
  static constexpr const char* kProbe = "{exec: {command: [check]}, periodSeconds: 1, failureThreshold: 1}";

  WaitsTest() {
    runtime_->ignore_sigterm();
    runtime_->set_exec([this](const auto&) {
      ++execs_;
      return cri::ExecResult{"", "", exit_code_};
    });
  }
  ~WaitsTest() override { kubelet_.reset(); }

  bool has_calls(std::string_view prefix, int count) {
    return patiently([&] {
      return std::ranges::count_if(runtime_->calls(),
                                   [&](const std::string& call) { return call.starts_with(prefix); }) == count;
    });
  }
  void remove(const std::string& name, std::optional<int64_t> grace = {}) {
    client::DeleteOptions options;
    options.grace_period_seconds = grace;
    EXPECT_TRUE(client_.remove<Pod>("default", name, options).ok());
  }
  void start_many(const std::string& container) {
    for (int i = 0; i < kManyPods; ++i) create_pod(fmt::format("old-{}", i), kGraceOfAnHour, container);
    ASSERT_TRUE(has_calls("start:old-", kManyPods));
  }
  /// A new pod starts, and its probe is followed. The kubelet then stops without ending a container.
  void expect_work_as_usual() {
    const auto becomes_ready = [&](std::string_view status) {
      return patiently([&] {
        const Pod pod = client_.get<Pod>("default", "new").value();
        const auto* ready = api::find_condition(pod.status.conditions, "Ready");
        return ready != nullptr && ready->status == status;
      });
    };
    create_pod("new", "", fmt::format("readinessProbe: {}", kProbe));
    EXPECT_TRUE(becomes_ready("True"));
    exit_code_ = 1;
    EXPECT_TRUE(becomes_ready("False"));
    kubelet_.reset();
    EXPECT_THAT(runtime_->list_containers({}).value(),
                testing::Each(testing::Field(&cri::Container::state, cri::ContainerState::kRunning)));
  }
  /// A kubelet that starts 1,000 seconds later grants the container "app" what is left of an hour.
  void expect_resumed(int earlier_stops) {
    ASSERT_TRUE(has_calls("stop:app", earlier_stops));
    clock_ = std::make_shared<LaterClock>(std::chrono::seconds(1000));
    restart();
    ASSERT_TRUE(has_calls("stop:app", earlier_stops + 1));
    EXPECT_THAT(int64_t{runtime_->last_grace().count()}, testing::AllOf(testing::Gt(2500), testing::Le(2600)));
  }

  std::atomic<int> exit_code_ = 0;
  std::atomic<int> execs_ = 0;
};

TEST_F(WaitsTest, GracePeriodsHoldUpNothing) {
  start_many("");
  for (int i = 0; i < kManyPods; ++i) remove(fmt::format("old-{}", i));
  ASSERT_TRUE(has_calls("stop:old-", kManyPods));
  expect_work_as_usual();
}

TEST_F(WaitsTest, ATestPodThatGetsNoAnswerNamesItsTimeout) {
  PodTrial trial{.image = "docker.io/library/app:1", .host_network = true, .timeout = std::chrono::seconds(50)};
  ASSERT_EQ(kubelet_->try_pod(trial, {}).message(), "");
  std::promise<void> answer;
  runtime_->set_fault([answered = answer.get_future().share()](const std::string& operation) {
    if (operation == "run_sandbox") answered.wait();
    return Status();
  });
  trial.timeout = std::chrono::seconds(1);
  EXPECT_EQ(kubelet_->try_pod(trial, {}).message(),
            "a test pod does not start: timed out after 1s without an error from the container runtime. "
            "See the events of kube-system/trireme-trial-n1");
  answer.set_value();
}

TEST_F(WaitsTest, PreStopHooksHoldUpNothing) {
  start_many(kSleepingHook);
  for (int i = 0; i < kManyPods; ++i) remove(fmt::format("old-{}", i));
  expect_work_as_usual();
  EXPECT_TRUE(has_calls("stop:", 0));
}

TEST_F(WaitsTest, PostStartHooksHoldUpNothing) {
  start_many("lifecycle: {postStart: {sleep: {seconds: 1000}}}");
  expect_work_as_usual();
}

TEST_F(WaitsTest, SlowProbesHoldUpNothing) {
  const test::RawListener silent;
  start_many(
      fmt::format("readinessProbe: {{httpGet: {{host: 127.0.0.1, port: {}}}, timeoutSeconds: 1000}}", silent.port()));
  // The listener's backlog is full by now, so that this probe waits, too.
  create_pod(
      "tcp", "",
      fmt::format("readinessProbe: {{tcpSocket: {{host: 127.0.0.1, port: {}}}, timeoutSeconds: 1000}}", silent.port()));
  expect_work_as_usual();
}

TEST_F(WaitsTest, PullsHoldUpNoPodWhoseImageIsPresent) {
  runtime_->hold_pulls(true);
  for (int i = 0; i < kManyPods; ++i) create_pod(fmt::format("old-{}", i), "", "imagePullPolicy: Always");
  ASSERT_TRUE(has_calls("run_sandbox", kManyPods));
  expect_work_as_usual();
}

TEST_F(WaitsTest, ARestartResumesTheGracePeriodAndRepeatsNoFinishedHook) {
  create_pod("app", kGraceOfAnHour, "lifecycle: {preStop: {exec: {command: [drain]}}}");
  ASSERT_TRUE(runs("app"));
  remove("app");
  expect_resumed(1);
  EXPECT_EQ(execs_, 1);
}

TEST_F(WaitsTest, ARestartRepeatsOnlyAnUnfinishedPostStartHook) {
  create_pod("done", "", "lifecycle: {postStart: {exec: {command: [prepare]}}}");
  ASSERT_TRUE(runs("done"));
  create_pod("app", kGraceOfAnHour, "lifecycle: {postStart: {sleep: {seconds: 1000}}}");
  ASSERT_TRUE(has_calls("start:app", 1));
  restart();
  EXPECT_TRUE(reports("PostStartHook was interrupted by a restart of the kubelet, and runs again"));
  kubelet_.reset();
  EXPECT_EQ(client_.get<Pod>("default", "app").value().status.phase, "Pending");
  EXPECT_EQ(execs_, 1);
}

TEST_F(WaitsTest, ARestartResumesASleepingHook) {
  create_pod("app", kGraceOfAnHour, kSleepingHook);
  ASSERT_TRUE(runs("app"));
  remove("app");
  ASSERT_TRUE(reports("Stopping container app"));
  expect_resumed(0);
}

TEST_F(WaitsTest, ARestartResumesTheStopOfAnOrphan) {
  create_pod("app", kGraceOfAnHour, "");
  ASSERT_TRUE(runs("app"));
  kubelet_.reset();
  remove("app", 0);
  restart();
  expect_resumed(1);
}

TEST_F(WaitsTest, ARestartResumesTheStopForAProbeThatPassesAgain) {
  exit_code_ = 1;
  create_pod("app", kGraceOfAnHour, fmt::format("livenessProbe: {}", kProbe));
  ASSERT_TRUE(has_calls("stop:app", 1));
  exit_code_ = 0;
  expect_resumed(1);
}

TEST_F(WaitsTest, ARestartKeepsAContainerReadyOnlyIfItsPodStillIs) {
  const auto is_ready = [&](const std::string& name) {
    const auto statuses = client_.get<Pod>("default", name).value().status.container_statuses;
    return !statuses.empty() && statuses[0].ready;
  };
  for (const char* name : {"kept", "marked"}) {
    create_pod(name, "", "readinessProbe: {exec: {command: [check]}, failureThreshold: 1000}");
    ASSERT_TRUE(soon([&] { return is_ready(name); }));
  }
  kubelet_.reset();
  exit_code_ = 1;
  // The node lifecycle controller does this for the pods of a silent node.
  const std::string mark = R"({"status": {"conditions": [{"type": "Ready", "status": "False"}]}})";
  ASSERT_TRUE(client_.patch<Pod>("default", "marked", client::PatchType::kMerge, mark, "status").ok());
  restart();
  EXPECT_TRUE(soon([&] { return !is_ready("marked"); }));
  EXPECT_TRUE(is_ready("kept"));
}

TEST_F(WaitsTest, AStatusThatARestoreHasTakenBackIsWrittenAgain) {
  create_pod("app", "", "");
  ASSERT_TRUE(runs("app"));
  const auto summary = [&] {
    const auto status = client_.get<Pod>("default", "app").value().status;
    return fmt::format("{} {} {}", status.phase, status.pod_ip, status.container_statuses.size());
  };
  const std::string current = summary();
  for (const char* earlier : {R"({"status": {"phase": "Pending"}})", R"({"status": {"containerStatuses": null}})",
                              R"({"status": {"podIP": "10.9.9.9", "podIPs": [{"ip": "10.9.9.9"}]}})"}) {
    ASSERT_TRUE(client_.patch<Pod>("default", "app", client::PatchType::kMerge, earlier, "status").ok());
    EXPECT_TRUE(soon([&] { return summary() == current; })) << earlier;
  }
}

TEST_F(WaitsTest, ARestartCompletesAnEviction) {
  const Pod pod = create_pod("app", kGraceOfAnHour, "");
  ASSERT_TRUE(runs("app"));
  kubelet_.reset();
  StopRecord(root_.path(), pod.metadata.uid, runtime_->container_id("app"), *clock_)
      .begin({}, PodFailure{"Evicted", "low on memory", true});
  restart();
  ASSERT_TRUE(soon([&] { return client_.get<Pod>("default", "app").value().status.phase == "Failed"; }));
  EXPECT_EQ(client_.get<Pod>("default", "app").value().status.reason, "Evicted");
}

TEST_F(WaitsTest, AShorterGracePeriodEndsTheHook) {
  create_pod("app", kGraceOfAnHour, kSleepingHook);
  ASSERT_TRUE(runs("app"));
  remove("app");
  ASSERT_TRUE(reports("Stopping container app"));
  remove("app", 1);
  EXPECT_TRUE(soon([&] { return !client_.get<Pod>("default", "app").ok(); }));
}

}  // namespace
}  // namespace trireme::kubelet
