#include "controllers/support/pod_backlog.h"

#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "controllers/testing/suite.h"

namespace trireme::controllers {
namespace {

TEST(BacklogCapacity, ShrinksWithTheSizeOfThePods) {
  EXPECT_EQ(backlog_capacity(2000, 300), 2000U);
  EXPECT_EQ(backlog_capacity(2000, 8192), 1000U);
  EXPECT_EQ(backlog_capacity(2000, 1 << 20), 7U);
  EXPECT_EQ(backlog_capacity(10, 1 << 20), 1U);
}

class BacklogSuite : public ControllersSuite {
 protected:
  static constexpr int32_t kTypo = 100'000'000;
  static constexpr size_t kLimit = 6;

  void SetUp() override {
    ControllersSuite::SetUp();
    template_ = *controller(1).spec.template_;
    ControllerOptions options;
    options.max_unscheduled_pods = kLimit;
    run("replicationcontroller,replicaset,job,cronjob,statefulset", options);
    pods_.emplace(raw());
  }

  api::batchv1::JobSpec job_spec() const {
    api::batchv1::JobSpec spec;
    spec.parallelism = kTypo;
    spec.template_ = template_;
    spec.template_.spec.restart_policy = "Never";
    return spec;
  }
  template <typename T>
  T named() const {
    T owner;
    owner.metadata.namespace_ = "default";
    owner.metadata.name = "typo";
    return owner;
  }
  template <typename T>
  T with_replicas() const {
    T owner = named<T>();
    owner.spec.replicas = kTypo;
    owner.spec.selector.emplace().match_labels = template_.metadata.labels;
    owner.spec.template_ = template_;
    return owner;
  }

  void expect_warning(std::string_view kind) {
    Watched<api::corev1::Event> events(raw());
    EXPECT_TRUE(events.until([&] {
      return std::ranges::any_of(events.list(), [&](const auto& event) {
        return event->type == "Warning" && event->reason == "TooManyUnscheduledPods" &&
               event->involved_object.kind == kind;
      });
    }));
  }
  void expect_pods(size_t count) {
    ASSERT_TRUE(pods_->until([&] { return pods_->list().size() >= count; }));
    ASSERT_TRUE(until_quiet());
    EXPECT_EQ((client().list<Pod, api::corev1::PodList>("default")->items.size()), count);
  }
  void expect_stop_and_resumption(std::string_view kind) {
    expect_pods(kLimit);
    expect_warning(kind);
    const auto waiting = pods_->list();
    for (size_t i = 0; i < 2; ++i) {
      const std::string& name = waiting.at(i)->metadata.name;
      const std::string binding = R"({"metadata":{"name":")" + name + R"("},"target":{"name":"n1"}})";
      ASSERT_EQ(send("POST", "/api/v1/namespaces/default/pods/" + name + "/binding", binding).status, 201);
    }
    expect_pods(kLimit + 2);
  }

  api::corev1::PodTemplateSpec template_;
  std::optional<Watched<Pod>> pods_;
};

TEST_F(BacklogSuite, AReplicationControllerStopsUntilPodsAreScheduled) {
  create(controller(kTypo));
  expect_stop_and_resumption("ReplicationController");
}

TEST_F(BacklogSuite, AJobStopsUntilPodsAreScheduled) {
  auto job = named<api::batchv1::Job>();
  job.spec = job_spec();
  create(job);
  expect_stop_and_resumption("Job");
}

TEST_F(BacklogSuite, AParallelStatefulSetStopsUntilPodsAreScheduled) {
  auto set = with_replicas<api::appsv1::StatefulSet>();
  set.spec.pod_management_policy = "Parallel";
  create(set);
  expect_stop_and_resumption("StatefulSet");
}

TEST_F(BacklogSuite, GatedPodsWaitAndLargeOnesCountMore) {
  template_.spec.scheduling_gates.emplace_back().name = "example.com/later";
  template_.metadata.annotations["filler"] = std::string(10'000, 'x');
  create(with_replicas<api::appsv1::ReplicaSet>());
  expect_pods(2);
  expect_warning("ReplicaSet");
}

TEST_F(BacklogSuite, PodsThatNameANodeWaitUntilItsKubeletAcceptsThem) {
  template_.spec.node_name = "missing";
  create(with_replicas<api::appsv1::ReplicaSet>());
  expect_pods(kLimit);
  const auto waiting = pods_->list();
  set_running(waiting.at(0)->metadata.name, "10.0.0.1");
  expect_pods(kLimit + 1);
  change<Pod>(
      "default", waiting.at(1)->metadata.name, [](Pod& pod) { pod.status.phase = "Failed"; }, true);
  expect_pods(kLimit + 1);
}

TEST_F(BacklogSuite, RefusedPodsAloneDoNotBlockAnOwnerForGood) {
  Pod failed = pod("refused");
  failed.status.phase = "Failed";
  const std::vector<PodPointer> refused(kLimit, std::make_shared<const Pod>(failed));
  const ControllerContext own = context({.max_unscheduled_pods = kLimit});
  PodBacklog backlog(own);
  EXPECT_EQ(backlog.allowed(client::reference_to(failed), 100, refused, 1), 1U);
  EXPECT_EQ(backlog.allowed(client::reference_to(failed), 100, refused, 1, /*backing_off=*/true), 0U);
}

TEST_F(BacklogSuite, ACronJobStartsNoJobWhileThePodsOfEarlierOnesWait) {
  auto cron_job = named<api::batchv1::CronJob>();
  cron_job.spec.schedule = "@every 1h";  // Counts from the creation, so each step below passes one scheduled time.
  cron_job.spec.job_template.spec = job_spec();
  create(cron_job);
  ASSERT_TRUE(until_seen<api::batchv1::CronJob>("default", "typo", [](const auto&) { return true; }));
  ASSERT_TRUE(until_quiet());
  clock_->advance(std::chrono::minutes(65));
  expect_pods(kLimit);
  clock_->advance(std::chrono::minutes(65));
  expect_warning("CronJob");
  expect_pods(kLimit);
}

}  // namespace
}  // namespace trireme::controllers
