#include "explain/history.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "api/codec.h"
#include "api/run_log.h"

namespace trireme::explain {
namespace {

using api::corev1::Pod;

constexpr int64_t kEpoch = 1'800'000'000;

api::Time at(int64_t seconds) { return api::Time::from_unix(kEpoch + seconds); }

/// A node with a kubelet's log, and the pods that the API has. Times are seconds from kEpoch.
class Simulation {
 public:
  explicit Simulation(std::string kind = "ReplicaSet") : kind_(std::move(kind)) {}

  void create(const std::string& name, int64_t now, const std::string& image = "v1") {
    Pod& pod = pods_[name] = *api::decode_json<Pod>(fmt::format(
        R"({{"metadata":{{"namespace":"shop","name":"{0}","uid":"{0}",
             "ownerReferences":[{{"kind":"{1}","name":"web","controller":true}}]}},
             "spec":{{"restartPolicy":"{3}","containers":[{{"name":"c","image":"{2}","readinessProbe":{{}}}}]}},
             "status":{{"phase":"Running","conditions":[{{"type":"Ready"}}],"containerStatuses":[{{"name":"c"}}]}}}})",
        name, kind_, image, kind_ == "Job" ? "OnFailure" : "Always"));
    pod.metadata.creation_timestamp = at(now);
    pod.status.container_statuses[0].state.running.emplace().started_at = at(now);
    set_ready(pod, true, now);
  }

  /// The container ends, and starts again at once.
  void restart(const std::string& name, int64_t now, int32_t exit_code = 1, const std::string& reason = "Error") {
    update(name, now, [&](Pod& pod) {
      auto& container = pod.status.container_statuses[0];
      auto& end = container.last_state.terminated.emplace();
      end.started_at = std::exchange(container.state.running->started_at, at(now));
      end.finished_at = at(now);
      end.exit_code = exit_code;
      end.reason = reason;
      ++container.restart_count;
      set_ready(pod, true, now);
    });
  }

  void evict(const std::string& name, int64_t now) {
    update(name, now, [&](Pod& pod) {
      auto& state = pod.status.container_statuses[0].state;
      const api::Time started = state.running->started_at;
      state = {};
      state.terminated.emplace().started_at = started;
      state.terminated->finished_at = at(now);
      state.terminated->exit_code = 137;
      pod.status.phase = "Failed";
      pod.status.reason = "Evicted";
      set_ready(pod, false, now);
    });
  }

  void lose_readiness(const std::string& name, int64_t now) {
    update(name, now, [&](Pod& pod) { set_ready(pod, false, now); });
  }

  void remove(const std::string& name, int64_t now) {
    log_->observe(&pods_.at(name), nullptr, kEpoch + now);
    pods_.erase(name);
  }

  void restart_kubelet() { log_.emplace(); }
  const Pod& pod(const std::string& name) const { return pods_.at(name); }

  History history(int64_t now) const {
    History recorded;
    const api::Value listed = log_->list(kEpoch + now);
    for (const api::Value& each : listed.as_array()) recorded.push_back(api::Run::from_value(each));
    return merge_runs(pods(), recorded, at(now).wall());
  }

  std::string colour(int64_t now) const {
    const auto deaths = recent_deaths(history(now), pods(), at(now).wall());
    return !deaths
               ? "ready"
               : fmt::format("{} {} {}", deaths->is_trouble ? "red" : "note", deaths->times.count, deaths->last.reason);
  }

 private:
  static void set_ready(Pod& pod, bool is_ready, int64_t now) {
    pod.status.conditions[0].status = is_ready ? "True" : "False";
    pod.status.conditions[0].last_transition_time = at(now);
  }

  void update(const std::string& name, int64_t now, const std::function<void(Pod&)>& change) {
    const Pod before = pods_.at(name);
    change(pods_.at(name));
    log_->observe(&before, &pods_.at(name), kEpoch + now);
  }

  Objects<Pod> pods() const {
    Objects<Pod> all;
    for (const auto& [name, pod] : pods_) all.push_back(std::make_shared<const Pod>(pod));
    return all;
  }

  const std::string kind_;
  std::map<std::string, Pod> pods_;
  std::optional<api::RunLog> log_{std::in_place};
};

class HistoryOfKind : public testing::TestWithParam<const char*> {
 protected:
  Simulation node_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(All, HistoryOfKind,
                         testing::Values("ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job",
                                         "Operator"));

TEST_P(HistoryOfKind, OneDeathIsANoteAndTwoAreRedForTenMinutes) {
  node_.create("a", 0);
  EXPECT_EQ(node_.colour(100), "ready");
  node_.restart("a", 200, 137, "OOMKilled");
  EXPECT_EQ(node_.colour(210), "note 1 OOMKilled");
  node_.restart("a", 400, 137, "OOMKilled");
  EXPECT_EQ(node_.colour(790), "red 2 OOMKilled");
  EXPECT_EQ(node_.colour(1100), "note 2 OOMKilled");
  EXPECT_EQ(node_.colour(4100), "ready");
}

TEST_P(HistoryOfKind, EvictionsCountAfterTheirPodsAreDeleted) {
  for (const int64_t start : {0, 130}) {
    node_.create(std::to_string(start), start);
    node_.evict(std::to_string(start), start + 120);
    node_.remove(std::to_string(start), start + 121);
  }
  node_.create("next", 260);
  EXPECT_EQ(node_.colour(400), "red 2 Evicted");
}

TEST_P(HistoryOfKind, ANewTemplateEndsTheFinding) {
  node_.create("a", 0);
  node_.restart("a", 100, 137, "OOMKilled");
  node_.evict("a", 200);
  node_.create("b", 210, "v2");
  EXPECT_EQ(node_.colour(220), "ready");
}

TEST_P(HistoryOfKind, FailedStartsAreOnlyANoteOnceARunIsSteady) {
  node_.create("a", 0);
  node_.restart("a", 5);
  node_.restart("a", 20);
  EXPECT_EQ(node_.colour(30), "red 2 Error");
  EXPECT_EQ(node_.colour(90), "note 2 Error");
  EXPECT_EQ(node_.colour(700), "ready");
}

TEST(History, ReplicasThatDieTogetherAreOneIncident) {
  Simulation node;
  for (const char* name : {"a", "b", "c"}) {
    node.create(name, 0);
    node.restart(name, 300);
  }
  EXPECT_EQ(node.colour(310), "note 3 Error");
}

TEST(History, SlowDeathsAreRedFromTheThirdInAnHour) {
  Simulation node;
  node.create("a", 0);
  for (const int64_t time : {900, 1800, 2700}) node.restart("a", time);
  EXPECT_EQ(node.colour(2800), "red 3 Error");
}

TEST(History, CleanExitsAndRestartsOfTheNodeAreNotRed) {
  Simulation worker, rebooted;
  worker.create("a", 0);
  rebooted.create("a", 0);
  for (const int64_t time : {100, 200}) {
    worker.restart("a", time, 0, "Completed");
    rebooted.restart("a", time, 255, "Unknown");
  }
  EXPECT_EQ(worker.colour(210), "note 2 Completed");
  EXPECT_EQ(rebooted.colour(210), "ready");
}

TEST(History, TheStatusAloneShowsARepeatedDeath) {
  Simulation node;
  node.create("a", 0);
  for (const int64_t time : {20, 40}) node.restart("a", time, 137, "OOMKilled");
  node.restart_kubelet();
  EXPECT_EQ(node.colour(50), "red 2 OOMKilled");
}

TEST(History, ATemplateThatRanWellIsClearedHoweverManyCrashesFollow) {
  Simulation node;
  node.create("a", 1000);
  for (int64_t time = 1090; time < 1200; time += 3) node.restart("a", time);
  EXPECT_EQ(cleared_changes(node.history(1200), node.pod("a"), at(0)).of_template, at(1000));
  EXPECT_EQ(trouble_start(node.history(1200), node.pod("a")), at(1090));
}

TEST(History, ATemplateThatNeverRanWellIsNotCleared) {
  Simulation node;
  node.create("old", 0);
  node.create("new", 1000, "v2");
  for (int64_t time = 1003; time < 1200; time += 3) node.restart("new", time);
  const Cleared cleared = cleared_changes(node.history(1200), node.pod("new"), at(0));
  EXPECT_EQ(cleared.of_template, at(0));
  EXPECT_EQ(cleared.of_values, at(0));
  EXPECT_EQ(trouble_start(node.history(1200), node.pod("new")), at(1000));
}

TEST(History, ADeletedPodAndAPodThatLostItsReadinessClearTheirTemplate) {
  Simulation node;
  node.create("a", 0);
  node.remove("a", 100);
  node.create("b", 100);
  node.lose_readiness("b", 101);
  EXPECT_EQ(cleared_changes(node.history(500), node.pod("b"), at(0)).of_template, at(0));
  node.create("c", 600, "v2");
  node.lose_readiness("c", 700);
  EXPECT_EQ(cleared_changes(node.history(900), node.pod("c"), at(0)).of_template, at(600));
}

TEST(History, AJobThatRunsLongAndFailsClearsNothing) {
  Simulation node("Job");
  node.create("a", 0);
  node.restart("a", 300);
  EXPECT_FALSE(cleared_changes(node.history(700), node.pod("a"), at(0)).of_template);
}

TEST(History, AForgottenFirstRunIsNotBlamed) {
  Simulation node;
  node.create("a", 0);
  for (const int64_t time : {90, 93, 96}) node.restart("a", time);
  node.restart_kubelet();
  EXPECT_EQ(cleared_changes(node.history(100), node.pod("a"), at(98)).of_template, at(0));
}

TEST(RunLog, IsBoundedAndOneNamespaceDisplacesNoOther) {
  api::RunLog log;
  const auto die = [&](const std::string& ns, int workload, int64_t time) {
    Pod before;
    before.metadata.namespace_ = ns;
    before.metadata.name = std::to_string(workload);
    before.metadata.uid = std::to_string(time);
    before.metadata.creation_timestamp = at(time);
    Pod after = before;
    after.status.phase = "Failed";
    after.status.reason = "Evicted";
    after.status.message = std::string(10'000, 'x');
    log.observe(&before, &after, kEpoch + time);
  };
  die("quiet", 0, 0);
  for (int i = 0; i < 6000; ++i) die("loud", i / 20, i + 1);
  const api::Value runs = log.list(kEpoch + 6000);
  ASSERT_EQ(runs.as_array().size(), 255 * 8 + 1U);
  EXPECT_EQ(runs.as_array().back().text_at({"workload"}), "quiet/Pod/0");
  EXPECT_EQ(runs.as_array().back().text_at({"message"}).size(), 256U);
  EXPECT_TRUE(log.list(kEpoch + 6000 + api::RunLog::kKeptSeconds).as_array().empty());
}

}  // namespace
}  // namespace trireme::explain
