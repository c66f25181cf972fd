#include <gtest/gtest.h>

#include "api/conditions.h"
#include "controllers/podgc/pod_gc_controller.h"
#include "controllers/testing/suite.h"

namespace trireme::controllers {
namespace {

PodPointer finished(const std::string& name, int64_t created, const std::string& reason = {}) {
  api::corev1::Pod pod;
  pod.metadata.name = name;
  pod.metadata.creation_timestamp = api::Time::from_unix(created);
  pod.status.phase = "Failed";
  pod.status.reason = reason;
  return std::make_shared<const api::corev1::Pod>(std::move(pod));
}

TEST(SurplusFinishedTest, EvictedThenOldestGo) {
  const std::vector<PodPointer> pods{finished("young", 30), finished("old", 10), finished("evicted", 40, "Evicted"),
                                     finished("middle", 20)};
  const auto names = [&](size_t threshold) {
    std::string out;
    for (const PodPointer& pod : surplus_finished(pods, threshold)) out += pod->metadata.name + " ";
    return out;
  };
  EXPECT_EQ(names(4), "");
  EXPECT_EQ(names(3), "evicted ");
  EXPECT_EQ(names(1), "evicted old middle ");
  EXPECT_EQ(names(0), "evicted old middle young ");
}

class PodGcSuite : public ControllersSuite {
 protected:
  /// A pod that somebody watches over: it stays until its finalizer goes.
  void create_held(const std::string& name, const std::string& node) {
    Pod made = pod(name);
    made.metadata.finalizers = {"example.com/hold"};
    made.spec.node_name = node;
    create(made);
  }
  /// Whether the pod comes to be Failed and ended without grace, with no word about a disruption.
  [[nodiscard]] bool fails(const std::string& name) {
    return pods_->until([&] {
      const auto found = pods_->get("default", name);
      return found && found->status.phase == "Failed" && found->metadata.deletion_grace_period_seconds == int64_t{0} &&
             found->status.observed_generation > 0 &&
             !api::find_condition(found->status.conditions, api::corev1::kDisruptionTarget);
    });
  }
  void SetUp() override {
    ControllersSuite::SetUp();
    pods_.emplace(raw());
  }
  void TearDown() override {
    pods_.reset();
    ControllersSuite::TearDown();
  }
  std::optional<Watched<Pod>> pods_;
};

TEST_F(PodGcSuite, APodThatNeverHadANodeFailsBeforeItGoes) {
  run("podgc");
  create_held("waiting", "");
  ASSERT_TRUE(remove<Pod>("default", "waiting").ok());
  EXPECT_TRUE(fails("waiting"));
}

TEST_F(PodGcSuite, PodsEndWithANodeThatIsOutOfService) {
  run("podgc");
  create(node("n1"));
  set_ready("n1", "Unknown");
  for (const char* name : {"early", "late", "kept"}) create_held(name, "n1");
  ASSERT_TRUE(remove<Pod>("default", "early").ok());
  ASSERT_TRUE(until_quiet());
  EXPECT_NE(pods_->get("default", "early")->status.phase, "Failed") << "its node may come back";
  change<Node>("", "n1", [](Node& each) {
    auto& taint = each.spec.taints.emplace_back();
    taint.key = api::corev1::kTaintNodeOutOfService;
    taint.effect = "NoExecute";
  });
  EXPECT_TRUE(fails("early"));
  ASSERT_TRUE(remove<Pod>("default", "late").ok());
  EXPECT_TRUE(fails("late"));
  EXPECT_NE(pods_->get("default", "kept")->status.phase, "Failed") << "nobody deleted it";
}

TEST_F(PodGcSuite, AViewThatLagsBehindIsNoFaultAndCountsNothingTwice) {
  create_held("waiting", "");
  ASSERT_TRUE(remove<Pod>("default", "waiting").ok());
  const ControllerContext own = context();
  PodGcController controller(own);
  own.informers->start();
  ASSERT_TRUE(own.informers->wait_synced());
  own.informers->stop();

  change<Pod>(
      "default", "waiting", [](Pod& each) { each.status.message = "written meanwhile"; }, true);
  EXPECT_EQ(controller.reconcile("pod default/waiting").status().to_string(), "OK");
  const auto failed = client().get<Pod>("default", "waiting");
  ASSERT_TRUE(failed.ok());
  EXPECT_EQ(failed->status.phase, "Failed");
  EXPECT_EQ(failed->status.message, "written meanwhile");

  change<Pod>("default", "waiting", [](Pod& each) { each.metadata.finalizers.clear(); });
  ASSERT_TRUE(client().get<Pod>("default", "waiting").status().is(Reason::kNotFound));
  EXPECT_EQ(controller.reconcile("pod default/waiting").status().to_string(), "OK");
  std::string metrics;
  controller.print_metrics(metrics);
  EXPECT_NE(metrics.find("force_delete_pods_total{namespace=\"default\",reason=\"unscheduled\"} 1\n"),
            std::string::npos)
      << metrics;
  EXPECT_EQ(metrics.find("errors_total{"), std::string::npos) << metrics;
}

}  // namespace
}  // namespace trireme::controllers
