// A whole kubelet kills and deletes nothing while it lacks an answer (docs/adr/0024-unknown-is-an-outcome.md).

#include <gmock/gmock.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "support/hollow_kubelet.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

class UnknownOutcomeTest : public HollowKubeletTest {
 protected:
  static constexpr const char* kLongGrace = "terminationGracePeriodSeconds: 1000000";

  UnknownOutcomeTest() {
    clock_ = time_;
    options_.static_pod_path = root_.path() + "/static";
    EXPECT_TRUE(linux::make_dirs(options_.static_pod_path).ok());
    restart();
  }
  ~UnknownOutcomeTest() override { kubelet_.reset(); }

  bool in_time(const std::function<bool()>& holds) {
    return soon([&] {
      time_->advance(Seconds(1));
      return holds();
    });
  }
  void fail_calls(const std::string& operation, const Status& failure = Status::unavailable("no connection")) {
    runtime_->set_fault([=, this](const std::string& called) {
      if (called != operation) return Status();
      ++failed_calls_;
      return failure;
    });
  }
  bool is_running(const std::string& container) {
    const auto status = runtime_->container_status(runtime_->container_id(container));
    return status.ok() && status->state == cri::ContainerState::kRunning;
  }
  /// The containers outlast three more failed calls.
  void expect_spared(const std::vector<std::string>& containers) {
    EXPECT_TRUE(in_time([&, goal = failed_calls_ + 3] { return failed_calls_ >= goal; }));
    for (const std::string& name : containers) EXPECT_TRUE(is_running(name)) << name;
  }
  void expect_end_after_recovery() {
    runtime_->set_fault({});
    EXPECT_TRUE(in_time([&] { return !is_running("app"); }));
  }
  std::string file_of(const std::string& name) const { return options_.static_pod_path + "/" + name; }
  static std::string manifest_of(const std::string& name) {
    return fmt::format(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: {0}}}\nspec:\n  containers:\n  - {{name: {0}, image: 'app:1'}}\n",
        name);
  }
  /// The kubelet has read the whole folder when this returns.
  void run_static(const std::string& name, const std::string& more = "") {
    ASSERT_TRUE(linux::write_file(file_of(name), manifest_of(name) + more).ok());
    ASSERT_TRUE(runs(name + "-n1"));
  }
  void expect_no_stop() { EXPECT_THAT(runtime_->calls(), testing::Not(testing::Contains("stop:app"))); }

  const std::shared_ptr<test::VirtualClock> time_ = std::make_shared<test::VirtualClock>(real_clock()->now());
  std::atomic<int> failed_calls_ = 0;
};

TEST_F(UnknownOutcomeTest, AnUnansweredPreStopHookRunsAgainBeforeSigterm) {
  create_pod("app", kLongGrace, "lifecycle: {preStop: {exec: {command: [drain]}}}");
  ASSERT_TRUE(runs("app"));
  fail_calls("exec_sync");
  ASSERT_TRUE(client_.remove<Pod>("default", "app").ok());
  expect_spared({"app"});
  time_->advance(Seconds(1000000));
  EXPECT_TRUE(in_time([&] { return !is_running("app"); })) << "the user's deadline ends the hook";
}

TEST_F(UnknownOutcomeTest, AnUnansweredPostStartHookRunsAgain) {
  fail_calls("exec_sync");
  create_pod("app", "", "lifecycle: {postStart: {exec: {command: [prepare]}}}");
  expect_spared({"app"});
  EXPECT_TRUE(soon([&] { return !client_.get<Pod>("default", "app")->status.pod_ip.empty(); })) << "during the hook";
  runtime_->set_fault({});
  EXPECT_TRUE(in_time([&] { return client_.get<Pod>("default", "app")->status.phase == "Running"; }));
  expect_no_stop();
}

TEST_F(UnknownOutcomeTest, AFailedStopEndsNeitherSidecarNorSandbox) {
  create_pod("app",
             fmt::format("{}, initContainers: [{{name: side, image: 'app:1', restartPolicy: Always}}]", kLongGrace),
             "");
  ASSERT_TRUE(runs("app"));
  for (const Status& failure : {Status::unavailable("lost"), Status::timeout("late"), Status::internal("refused")}) {
    fail_calls("stop_container", failure);
    ASSERT_TRUE(client_.remove<Pod>("default", "app").ok());
    expect_spared({"app", "side"});
  }
  expect_end_after_recovery();
}

TEST_F(UnknownOutcomeTest, AnOrphanIsNotRemovedBeforeItsStopIsAnswered) {
  const Pod pod = create_pod("app", "terminationGracePeriodSeconds: 1", "");
  ASSERT_TRUE(runs("app"));
  kubelet_.reset();
  ASSERT_TRUE(client_.remove<Pod>("default", "app", {.grace_period_seconds = 0}).ok());
  fail_calls("stop_container");
  restart();
  expect_spared({"app"});
  EXPECT_TRUE(linux::exists(root_.path() + "/pods/" + pod.metadata.uid));
  expect_end_after_recovery();
}

TEST_F(UnknownOutcomeTest, NoPodIsEvictedWithoutTheRuntimesFigures) {
  create_pod("app", "", "");
  ASSERT_TRUE(runs("app"));
  fail_calls("container_stats");
  for (const char* signal : {"memory.available", "nodefs.available", "pid.available"}) {
    options_.eviction_hard = {{signal, "1Pi"}};
    restart();
    expect_spared({"app"});
  }
  expect_end_after_recovery();
}

TEST_F(UnknownOutcomeTest, ImagesFoldersAndLogsStayWithoutTheListOfContainers) {
  const std::string uid = "0a1b2c3d-0000-0000-0000-000000000000";
  const std::string folders[] = {root_.path() + "/pods/" + uid, options_.pod_logs_dir + "/default_former_" + uid};
  kubelet_.reset();
  for (const std::string& folder : folders) ASSERT_TRUE(linux::make_dirs(folder).ok());
  options_.image_minimum_gc_age = options_.image_maximum_gc_age = Seconds(1);
  fail_calls("list_containers");
  restart();
  const auto count_kept = [&] {
    return std::ranges::count_if(folders, linux::exists) + std::ssize(runtime_->list_images().value());
  };
  // The housekeeper looks at leftovers every minute, and at images every five.
  const auto within_half_an_hour = [&](const std::function<bool()>& holds) {
    for (int round = 0; round < 180 && !holds(); ++round) {
      time_->advance(Seconds(10));
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return holds();
  };
  EXPECT_FALSE(within_half_an_hour([&] { return count_kept() < 3; }));
  runtime_->set_fault({});
  EXPECT_TRUE(soon([&] { return within_half_an_hour([&] { return count_kept() == 0; }); }));
}

TEST_F(UnknownOutcomeTest, ARemovedInitContainerDoesNotRunAgainBesideTheNext) {
  create_pod("app", "initContainers: [{name: wipe, image: 'app:1'}, {name: fill, image: 'app:1'}]", "");
  ASSERT_TRUE(soon([&] { return is_running("wipe"); }));
  runtime_->exit(runtime_->container_id("wipe"), 0);
  ASSERT_TRUE(in_time([&] { return is_running("fill"); }));
  ASSERT_TRUE(runtime_->remove_container(runtime_->container_id("wipe")).ok());
  runtime_->exit(runtime_->container_id("fill"), 0);
  EXPECT_TRUE(in_time([&] { return is_running("app"); }));
  EXPECT_EQ(std::ranges::count(runtime_->calls(), "start:wipe"), 1);
}

TEST_F(UnknownOutcomeTest, InitContainersDoNotRunAgainAfterEveryDeadContainerWasRemoved) {
  create_pod("app", "initContainers: [{name: wipe, image: 'app:1'}]", "");
  ASSERT_TRUE(soon([&] { return is_running("wipe"); }));
  runtime_->exit(runtime_->container_id("wipe"), 0);
  ASSERT_TRUE(runs("app"));
  kubelet_.reset();
  runtime_->exit(runtime_->container_id("app"), 1);
  for (const char* name : {"wipe", "app"}) ASSERT_TRUE(runtime_->remove_container(runtime_->container_id(name)).ok());
  restart();
  EXPECT_TRUE(in_time([&] { return is_running("app"); }));
  EXPECT_EQ(std::ranges::count(runtime_->calls(), "start:wipe"), 1);
}

TEST_F(UnknownOutcomeTest, TheRemainingContainersDecideWithoutTheRecordOfInitContainers) {
  const Pod pod = create_pod("app", "initContainers: [{name: wipe, image: 'app:1'}]", "");
  ASSERT_TRUE(soon([&] { return is_running("wipe"); }));
  runtime_->exit(runtime_->container_id("wipe"), 0);
  ASSERT_TRUE(runs("app"));
  kubelet_.reset();
  ASSERT_TRUE(std::filesystem::remove(fmt::format("{}/pods/{}/init-progress.json", root_.path(), pod.metadata.uid)));
  ASSERT_TRUE(runtime_->remove_container(runtime_->container_id("wipe")).ok());
  runtime_->exit(runtime_->container_id("app"), 1);
  restart();
  EXPECT_TRUE(in_time([&] { return is_running("app"); }));
  EXPECT_EQ(std::ranges::count(runtime_->calls(), "start:wipe"), 1);
}

TEST_F(UnknownOutcomeTest, AStaticPodKeepsTheResultsOfItsProbesThroughARestart) {
  run_static(
      "app",
      R"(  - {name: probed, image: 'app:1', startupProbe: {exec: {command: [a]}}, readinessProbe: {exec: {command: [b]}}}
)");
  const auto status = [&] { return client_.get<Pod>("default", "app-n1")->status; };
  ASSERT_TRUE(in_time([&] { return status().container_statuses.at(1).ready; }));
  kubelet_.reset();
  runtime_->exit(runtime_->container_id("app"), 1);
  fail_calls("exec_sync");
  restart();
  ASSERT_TRUE(in_time([&] { return status().container_statuses.at(0).restart_count == 1; }));
  EXPECT_EQ(status().container_statuses.at(1).started, true);
  EXPECT_TRUE(status().container_statuses.at(1).ready);
}

TEST_F(UnknownOutcomeTest, AMirrorStaysUntilItsStaticPodHasStopped) {
  run_static("app", fmt::format("  {}\n", kLongGrace));
  fail_calls("stop_container");
  ASSERT_TRUE(std::filesystem::remove(file_of("app")));
  expect_spared({"app"});
  EXPECT_TRUE(in_time([&] {
    const auto mirror = client_.get<Pod>("default", "app-n1");
    return mirror.ok() && mirror->metadata.deletion_timestamp;
  }));
  expect_end_after_recovery();
  EXPECT_TRUE(in_time([&] { return client_.get<Pod>("default", "app-n1").status().is(Reason::kNotFound); }));
}

TEST_F(UnknownOutcomeTest, AHalfWrittenManifestKeepsItsStaticPodThroughARestart) {
  const std::string rest = "  - {name: second, image: 'app:1'}\n";
  run_static("app", rest);
  std::ofstream writer(file_of("app"));
  writer << manifest_of("app") << std::flush;
  run_static("a");
  time_->advance(Seconds(60));
  run_static("b");
  restart();
  run_static("c");
  writer << rest;
  writer.close();
  run_static("d");
  expect_no_stop();
}

TEST_F(UnknownOutcomeTest, AStaticPodEndsOnlyIfItsManifestStaysAbsent) {
  run_static("app");
  std::filesystem::remove(file_of("app"));
  run_static("a");
  expect_no_stop();
  EXPECT_TRUE(in_time([&] { return !is_running("app"); }));
}

TEST_F(UnknownOutcomeTest, AnUnusableManifestKeepsItsStaticPodThroughARestart) {
  run_static("app");
  const std::string mirror = client_.get<Pod>("default", "app-n1")->metadata.uid;
  ASSERT_TRUE(linux::replace_file(file_of("app"), "spec: [").ok());
  restart();
  run_static("a");
  std::filesystem::remove(file_of("app"));
  std::filesystem::create_symlink("nowhere", file_of("app"));
  restart();
  run_static("b");
  expect_no_stop();
  EXPECT_EQ(client_.get<Pod>("default", "app-n1").value_or({}).metadata.uid, mirror);

  kubelet_.reset();
  std::filesystem::remove(file_of("app"));
  restart();
  EXPECT_TRUE(in_time([&] { return !is_running("app"); }));
}

TEST_F(UnknownOutcomeTest, StaticPodsStayWhileTheirLinkedFolderIsAway) {
  run_static("app");
  const std::string mirror = client_.get<Pod>("default", "app-n1")->metadata.uid;
  const std::string disk = root_.path() + "/disk";
  kubelet_.reset();
  std::filesystem::rename(options_.static_pod_path, disk + ".away");
  std::filesystem::create_symlink(disk, options_.static_pod_path);
  restart();
  ASSERT_TRUE(reports("staticPodPath: list"));
  std::filesystem::rename(disk + ".away", disk);
  ASSERT_TRUE(linux::write_file(file_of("a"), manifest_of("a")).ok());
  EXPECT_TRUE(in_time([&] { return is_running("a"); }));
  expect_no_stop();
  EXPECT_EQ(client_.get<Pod>("default", "app-n1").value_or({}).metadata.uid, mirror);
}

}  // namespace
}  // namespace trireme::kubelet
