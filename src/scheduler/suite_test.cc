// The scheduler on the real API server, in this process, over the memory store.

#include <gmock/gmock.h>

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "api/conditions.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "api/volumes.h"
#include "apiserver/api_server.h"
#include "client/retry.h"
#include "net/transport.h"
#include "scheduler/scheduler.h"
#include "scheduler/testing.h"
#include "store/memory_store.h"
#include "support/eventually.h"
#include "support/virtual_clock.h"

namespace trireme::scheduler {
namespace {

using api::corev1::Event;
using api::corev1::Node;
using api::corev1::Pod;
using api::corev1::PodCondition;
using std::chrono::seconds;
using testing::asking;
using testing::from_yaml;
using ::testing::HasSubstr;
using testing::make_node;

/// Lets everything through but, while it is closed, bindings; and deletions as it is told.
class Gate final : public net::Transport {
 public:
  enum class Deletions : uint8_t { kPass, kWait, kFail };
  explicit Gate(std::unique_ptr<net::Transport> inner) : inner_(std::move(inner)) {}
  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    const bool deletion = request.method == "DELETE";
    if (deletion) deletions_.wait(Deletions::kWait);
    const bool marks_victim = request.body.contains(api::corev1::kDisruptionTarget);
    if ((closed && request.path().ends_with("/binding")) || (deletion && deletions_ == Deletions::kFail) ||
        (marks_victim && refuses_marks)) {
      ++refused;
      return Status::unavailable("the gate is closed");
    }
    return inner_->round_trip(request, stop);
  }
  void have_deletions(Deletions deletions) {
    deletions_ = deletions;
    deletions_.notify_all();
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return inner_->open(request, stop);
  }
  std::atomic<bool> closed = false;
  std::atomic<bool> refuses_marks = false;
  std::atomic<int> refused = 0;

 private:
  std::atomic<Deletions> deletions_ = Deletions::kPass;
  std::unique_ptr<net::Transport> inner_;
};

class SchedulerSuite : public ::testing::Test {
 protected:
  void SetUp() override {
    store_ = store::memory_store(real_clock());
    apiserver::Options options;
    options.store = store_;
    options.clock = real_clock();
    options.advertise_address = "192.0.2.1";
    auto server = apiserver::ApiServer::create(std::move(options));
    ASSERT_TRUE(server.ok()) << server.status().to_string();
    server_ = std::move(*server);
    client_.emplace(raw("test"));
    watched_ = std::make_unique<client::InformerFactory>(raw("test"), real_clock());
    const auto wake = [this](const auto&, const auto&) {
      { const std::lock_guard lock(mutex_); }
      changed_.notify_all();
    };
    watched_->informer<Pod>().add_handler(wake);
    watched_->informer<Event>().add_handler(wake);
    watched_->start();
    ASSERT_TRUE(watched_->wait_synced());
  }
  void TearDown() override {
    if (gate_) gate_->have_deletions(Gate::Deletions::kPass);
    scheduler_.reset();
    watched_.reset();
    if (server_) server_->begin_shutdown();
  }

  std::shared_ptr<client::RawClient> raw(std::string agent) {
    return std::make_shared<client::RawClient>(std::shared_ptr<net::Transport>(net::in_process_transport(*server_, {})),
                                               std::move(agent));
  }
  void start_scheduler(SchedulerOptions options = {}) {
    gate_ = std::make_shared<Gate>(net::in_process_transport(*server_, {}));
    auto own = std::make_shared<client::RawClient>(gate_, "kube-scheduler");
    events_ = std::make_shared<client::EventBroadcaster>(client::Client(own), real_clock());
    options.random_seed = 1;
    options.host = "host";
    scheduler_ = Scheduler::create(
        {client::Client(own), std::make_shared<client::InformerFactory>(own, real_clock()), events_, clock_, options});
    ASSERT_TRUE(scheduler_->start().ok());
  }

  void create_node(const NodePointer& node) {
    auto made = client_->create(*node);
    ASSERT_TRUE(made.ok()) << made.status().to_string();
    made->status = node->status;
    const auto written = client_->update_status(*made);
    ASSERT_TRUE(written.ok()) << written.status().to_string();
  }
  void create_pod(const std::string& name, const std::string& spec) {
    const auto made = client_->create(*from_yaml<Pod>(
        "{metadata: {name: '" + name + "', namespace: default, labels: {app: web}}, spec: " + spec + "}"));
    ASSERT_TRUE(made.ok()) << made.status().to_string();
  }
  template <typename T>
  void change(const std::string& ns, const std::string& name, const std::function<void(T&)>& edit) {
    const Status done = client::retry_on_conflict(*real_clock(), [&]() -> Status {
      TRY_ASSIGN(T fresh, client_->get<T>(ns, name));
      edit(fresh);
      return client_->update(fresh).status();
    });
    EXPECT_TRUE(done.ok()) << done.to_string();
  }

  std::shared_ptr<const Pod> pod(const std::string& name) { return watched_->informer<Pod>().get("default", name); }
  std::string node_of(const std::string& name) {
    const auto found = pod(name);
    return found ? found->spec.node_name : std::string();
  }
  PodCondition scheduled_condition(const std::string& name) {
    const auto found = pod(name);
    for (const PodCondition& condition : found ? found->status.conditions : std::vector<PodCondition>()) {
      if (condition.type == api::corev1::kPodScheduled) return condition;
    }
    return {};
  }
  std::shared_ptr<const Event> event(const std::string& about, const std::string& reason) {
    for (const auto& each : watched_->informer<Event>().list("default")) {
      if (each->involved_object.name == about && each->reason == reason) return each;
    }
    return nullptr;
  }
  std::string event_message(const std::string& about, const std::string& reason) {
    const auto found = event(about, reason);
    return found ? found->message : std::string();
  }
  /// Waits for what was watched to hold; driven by changes, not by the clock.
  [[nodiscard]] bool until(const std::function<bool()>& holds, Duration limit = seconds(20)) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, limit, holds);
  }
  /// The same for what no watch tells of: looks again now and then.
  static constexpr test::Eventually eventually{};
  [[nodiscard]] bool bound(const std::string& name) {
    return until([&] { return !node_of(name).empty(); });
  }

  std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  std::shared_ptr<Gate> gate_;
  std::shared_ptr<store::Store> store_;
  std::unique_ptr<apiserver::ApiServer> server_;
  std::optional<client::Client> client_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::unique_ptr<client::InformerFactory> watched_;
  std::shared_ptr<client::EventBroadcaster> events_;
  std::unique_ptr<Scheduler> scheduler_;
};

TEST_F(SchedulerSuite, BindsPodsAndSaysSo) {
  create_node(make_node("n1"));
  create_pod("before", asking("{cpu: 1}"));
  start_scheduler();
  create_pod("after", asking("{cpu: 1}"));
  ASSERT_TRUE(bound("before"));
  ASSERT_TRUE(bound("after"));
  EXPECT_EQ(node_of("after"), "n1");
  EXPECT_EQ(scheduled_condition("after").status, "True");
  ASSERT_TRUE(until([&] { return !event_message("after", "Scheduled").empty(); }));
  EXPECT_EQ(event_message("after", "Scheduled"), "Successfully assigned default/after to n1");
  const auto scheduled = event("after", "Scheduled");
  EXPECT_EQ(scheduled->action, "Binding");
  EXPECT_EQ(scheduled->reporting_component, "default-scheduler");
  EXPECT_EQ(scheduled->reporting_instance, "default-scheduler-host");
  EXPECT_TRUE(scheduled->event_time);
  scheduler_->stop();
  EXPECT_THAT(scheduler_->metrics(),
              HasSubstr("scheduler_schedule_attempts_total{profile=\"default-scheduler\",result=\"scheduled\"}"));
  for (const char* step : {"PreFilter", "Filter", "Reserve", "Bind"}) {
    EXPECT_THAT(scheduler_->metrics(), HasSubstr(std::string("duration_seconds_count{extension_point=\"") + step +
                                                 "\",status=\"Success\",profile=\"default-scheduler\"} 2"));
  }
}

TEST_F(SchedulerSuite, NeverOvercommits) {
  for (int i = 0; i < 5; ++i) create_node(make_node("n" + std::to_string(i)));
  start_scheduler();
  // Four CPUs on five nodes: room for forty halves, and one too many.
  for (int i = 0; i < 41; ++i) create_pod("p" + std::to_string(i), asking("{cpu: 500m}", ""));
  std::map<std::string, int> by_node;
  ASSERT_TRUE(until([&] {
    by_node.clear();
    int refused = 0;
    for (const auto& each : watched_->informer<Pod>().list("default")) {
      if (!each->spec.node_name.empty()) ++by_node[each->spec.node_name];
      if (scheduled_condition(each->metadata.name).reason == "Unschedulable") ++refused;
    }
    int total = 0;
    for (const auto& [node, count] : by_node) total += count;
    return total == 40 && refused == 1;
  }));
  for (const auto& [node, count] : by_node) EXPECT_EQ(count, 8) << node;
}

TEST_F(SchedulerSuite, TellsWhyAPodWaitsAndBindsItOnceSomethingHelps) {
  create_node(make_node("n1", "{}", "{taints: [{key: a, value: b, effect: NoSchedule}]}"));
  create_node(make_node("n2"));
  start_scheduler();
  create_pod("p",
             "{nodeSelector: {disk: ssd}, tolerations: [{key: a, operator: Exists}], containers: [{name: c, image: "
             "i}]}");
  create_pod("q", asking("{cpu: 40}"));
  const std::string reason =
      "0/2 nodes are available: 2 node(s) didn't match Pod's node affinity/selector. "
      "preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling.";
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "Unschedulable"; }));
  EXPECT_EQ(scheduled_condition("p").status, "False");
  EXPECT_EQ(scheduled_condition("p").message, reason);
  ASSERT_TRUE(until([&] { return !event_message("p", "FailedScheduling").empty(); }));
  EXPECT_EQ(event_message("p", "FailedScheduling"), reason);
  ASSERT_TRUE(until([&] { return scheduled_condition("q").reason == "Unschedulable"; }));
  EXPECT_EQ(scheduled_condition("q").message,
            "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint(s). preemption: 0/2 nodes "
            "are available: 2 Preemption is not helpful for scheduling.");
  // The back-off is over before the change, so that nothing but the change moves the pod.
  clock_->advance(seconds(2));
  change<Node>("", "n1", [](Node& node) { node.metadata.labels.emplace("disk", "ssd"); });
  ASSERT_TRUE(bound("p"));
  EXPECT_EQ(node_of("p"), "n1");
  EXPECT_EQ(node_of("q"), "");
}

TEST_F(SchedulerSuite, LeavesGatedForeignAndDoomedPodsAlone) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("gated", "{schedulingGates: [{name: example.com/wait}], containers: [{name: c, image: i}]}");
  create_pod("foreign", "{schedulerName: another, containers: [{name: c, image: i}]}");
  create_pod("plain", "{containers: [{name: c, image: i}]}");
  ASSERT_TRUE(bound("plain"));
  EXPECT_EQ(node_of("gated"), "");
  EXPECT_EQ(node_of("foreign"), "");
  change<Pod>("default", "gated", [](Pod& pod) { pod.spec.scheduling_gates.clear(); });
  ASSERT_TRUE(bound("gated"));
  EXPECT_EQ(node_of("foreign"), "");
}

TEST_F(SchedulerSuite, TriesAgainAfterAFailedBinding) {
  create_node(make_node("n1"));
  start_scheduler();
  gate_->closed = true;
  create_pod("p", asking("{cpu: 1}"));
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "SchedulerError"; }));
  EXPECT_EQ(scheduled_condition("p").message, "running Bind plugin \"DefaultBinder\": the gate is closed");
  gate_->closed = false;
  ASSERT_TRUE(clock_->wait_for_waiters(1));
  EXPECT_EQ(gate_->refused, 1);
  clock_->advance(seconds(1));
  ASSERT_TRUE(bound("p"));
}

TEST_F(SchedulerSuite, PreemptsLessImportantPods) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("low", asking("{cpu: 3}", ", priority: 1"));
  ASSERT_TRUE(bound("low"));
  create_pod("high", asking("{cpu: 3}", ", priority: 100"));
  ASSERT_TRUE(until([&] {
    const auto high = pod("high");
    const auto low = pod("low");
    return high && high->status.nominated_node_name == "n1" && low && low->metadata.deletion_timestamp;
  }));
  EXPECT_EQ(scheduled_condition("high").message, "0/1 nodes are available: 1 Insufficient cpu.");
  ASSERT_TRUE(until([&] { return !event_message("low", "Preempted").empty(); }));
  EXPECT_EQ(event_message("low", "Preempted"), "Preempted by pod " + pod("high")->metadata.uid + " on node n1");
  ASSERT_TRUE(event("low", "Preempted")->related);
  EXPECT_EQ(event("low", "Preempted")->related->name, "high");
  // No kubelet here: the test ends the victim.
  clock_->advance(seconds(2));
  client::DeleteOptions now;
  now.grace_period_seconds = 0;
  ASSERT_TRUE(client_->remove<Pod>("default", "low", now).ok());
  ASSERT_TRUE(bound("high"));
}

TEST_F(SchedulerSuite, MarksVictimsThatAreEndingAlready) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("low", asking("{cpu: 3}", ", priority: 1"));
  ASSERT_TRUE(bound("low"));
  ASSERT_TRUE(client_->remove<Pod>("default", "low").ok());
  create_pod("high", asking("{cpu: 3}", ", priority: 100"));
  ASSERT_TRUE(until([&] {
    const auto low = pod("low");
    const auto* told = low ? api::find_condition(low->status.conditions, api::corev1::kDisruptionTarget) : nullptr;
    return told && told->reason == api::corev1::kPodReasonPreemptionByScheduler;
  }));
}

TEST_F(SchedulerSuite, PreemptsOnOneNodeThoughDeletionsTakeTheirTime) {
  create_node(make_node("n1"));
  create_node(make_node("n2"));
  start_scheduler();
  for (const std::string name : {"low1", "low2"}) {
    create_pod(name, asking("{cpu: 3}", ", priority: 1"));
    ASSERT_TRUE(bound(name));
  }
  create_pod("ending", asking("{cpu: 1}", ", priority: 200"));
  ASSERT_TRUE(bound("ending"));
  const auto told = [&](const std::string& line) { return scheduler_->metrics().contains(line + "\n"); };
  const std::string refusals =
      "scheduler_schedule_attempts_total{profile=\"default-scheduler\",result=\"unschedulable\"} ";
  gate_->have_deletions(Gate::Deletions::kWait);
  create_pod("high", asking("{cpu: 3}", ", priority: 100"));
  ASSERT_TRUE(eventually([&] { return told(refusals + "1"); }));
  EXPECT_TRUE(told("scheduler_preemption_victims_count 1"));
  // Room for one more CPU does not do, but it is a reason to try.
  clock_->advance(seconds(2));
  client::DeleteOptions now;
  now.grace_period_seconds = 0;
  ASSERT_TRUE(client_->remove<Pod>("default", "ending", now).ok());
  ASSERT_TRUE(eventually([&] { return told(refusals + "2"); }));
  EXPECT_TRUE(told("scheduler_preemption_victims_count 1"));
}

TEST_F(SchedulerSuite, PreemptsAgainWhenADeletionFailed) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("low", asking("{cpu: 3}", ", priority: 1"));
  ASSERT_TRUE(bound("low"));
  gate_->have_deletions(Gate::Deletions::kFail);
  create_pod("high", asking("{cpu: 3}", ", priority: 100"));
  ASSERT_TRUE(eventually([&] { return clock_->next_due() == seconds(1); })) << "only the back-off is waited for";
  EXPECT_EQ(gate_->refused, 1);
  gate_->have_deletions(Gate::Deletions::kPass);
  clock_->advance(seconds(1));
  ASSERT_TRUE(until([&] { return pod("low")->metadata.deletion_timestamp.has_value(); }));
}

TEST_F(SchedulerSuite, DeletesNoVictimBeforeItsConditionIsWritten) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("low", asking("{cpu: 3}", ", priority: 1"));
  ASSERT_TRUE(bound("low"));
  gate_->refuses_marks = true;
  create_pod("high", asking("{cpu: 3}", ", priority: 100"));
  ASSERT_TRUE(eventually([&] { return gate_->refused == 1 && clock_->next_due() == seconds(1); }));
  EXPECT_FALSE(client_->get<Pod>("default", "low")->metadata.deletion_timestamp);
  gate_->refuses_marks = false;
  clock_->advance(seconds(1));
  ASSERT_TRUE(until([&] { return pod("low")->metadata.deletion_timestamp.has_value(); }));
}

TEST_F(SchedulerSuite, KeepsRoomWhileAnotherComponentNominatesANode) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("p", asking("{cpu: 3}", ", nodeSelector: {disk: ssd}"));
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "Unschedulable"; }));
  const auto nominate = [&](const std::string& node) {
    const std::string patch = R"({"status": {"nominatedNodeName": ")" + node + R"("}})";
    return client_->patch<Pod>("default", "p", client::PatchType::kMerge, patch, "status").ok();
  };
  ASSERT_TRUE(nominate("n1"));
  create_pod("q", asking("{cpu: 3}"));
  ASSERT_TRUE(until([&] { return scheduled_condition("q").reason == "Unschedulable"; }));
  clock_->advance(seconds(2));
  ASSERT_TRUE(nominate(""));
  ASSERT_TRUE(bound("q"));
}

/// Fails for important pods once it is told to.
class Moody final : public Plugin {
 public:
  std::string_view name() const override { return "Moody"; }
  uint32_t points() const override { return point_bit(Point::kFilter); }
  FilterPlan plan_filter(const PodInfo& pod, const Cache&) const override {
    FilterPlan plan;
    if (fails && pod.priority > 1) plan.error = Status::unavailable("not today");
    return plan;
  }
  std::atomic<bool> fails = false;
};

/// "low" is ending on n1 to make room for "high". Only that promise keeps "small" from the CPU that is free there.
class PromiseSuite : public SchedulerSuite {
 protected:
  void SetUp() override {
    SchedulerSuite::SetUp();
    create_node(make_node("n1"));
    SchedulerOptions options;
    options.more_plugins.push_back({"Moody", 0, true, [this](const PluginContext&) { return plugin_; }});
    start_scheduler(options);
    create_pod("low", asking("{cpu: 3}", ", priority: 1"));
    ASSERT_TRUE(bound("low"));
    create_pod("high", asking("{cpu: 4}", ", priority: 100"));
    ASSERT_TRUE(until([&] { return pod("high") && pod("high")->status.nominated_node_name == "n1"; }));
    create_pod("small", asking("{cpu: 1, memory: 4Gi}", ", tolerations: [{key: a, operator: Exists}]"));
    ASSERT_TRUE(until([&] { return scheduled_condition("small").reason == "Unschedulable"; }));
    clock_->advance(seconds(2));
  }
  /// Gives "high" a reason to try again, and "small" none: it needs more memory.
  void create_second_node(const std::string& spec = "{}") {
    create_node(make_node("n2", "{}", spec, "{cpu: 4, memory: 1Gi, pods: 10}"));
  }
  std::shared_ptr<Moody> plugin_ = std::make_shared<Moody>();
};

TEST_F(PromiseSuite, WhoGoesElsewhereLeavesThePromisedNodeToOthers) {
  create_second_node();
  ASSERT_TRUE(bound("high"));
  EXPECT_EQ(node_of("high"), "n2");
  ASSERT_TRUE(bound("small"));
}

TEST_F(PromiseSuite, APromiseThatCannotBeKeptIsGivenUp) {
  const std::string tainted = "{taints: [{key: a, effect: NoSchedule}]}";
  change<Node>("", "n1", [&](Node& node) { node.spec.taints = make_node("n", "{}", tainted)->spec.taints; });
  create_second_node(tainted);
  ASSERT_TRUE(bound("small"));
  EXPECT_EQ(node_of("high"), "");
}

TEST_F(PromiseSuite, AFailureGivesUpThePromise) {
  plugin_->fails = true;
  create_second_node();
  ASSERT_TRUE(bound("small"));
  EXPECT_EQ(node_of("high"), "");
}

/// Changes that must wake the pod "new". The clock stands still, so no periodic retry does it. The nodes "a" and "b"
/// are in one zone.
class WakingSuite : public SchedulerSuite {
 protected:
  static std::string apart(const std::string& key, const std::string& app = "web") {
    return ", affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: " + key +
           ", labelSelector: {matchLabels: {app: " + app + "}}}]}}";
  }
  void SetUp() override {
    SchedulerSuite::SetUp();
    create_node(make_node("a", "{zone: z}"));
    create_node(make_node("b", "{zone: z}", "{}", "{cpu: 2, pods: 10}"));
  }
  void start_with_pending(const std::string& spec) {
    create_pod("new", spec);
    start_scheduler({.pod_initial_backoff = {}, .pod_max_backoff = {}});
    ASSERT_TRUE(until([&] { return scheduled_condition("new").reason == "Unschedulable"; }));
  }
  /// The pod fits only on "a", where it would make the skew too large.
  void start_with_skew() {
    create_pod("old", asking("{}", ", nodeName: a"));
    start_with_pending(asking("{cpu: 3}", R"(, nodeSelector: {zone: z}, topologySpreadConstraints: [{maxSkew: 1,
      topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}])"));
  }
  /// The pod waits for its victim on "a", and could also preempt on "b".
  void start_with_victim() {
    create_pod("victim", asking("{cpu: 4}", ", nodeName: a"));
    create_pod("other", asking("{cpu: 2}", ", nodeName: b, priority: 1"));
    start_with_pending(asking("{cpu: 2}", ", priority: 5"));
    ASSERT_TRUE(nominated("a"));
  }
  [[nodiscard]] bool nominated(const std::string& node) {
    return until([&] { return pod("new")->status.nominated_node_name == node; });
  }
  void remove_at_once(const std::string& name) {
    client::DeleteOptions options;
    options.grace_period_seconds = 0;
    ASSERT_TRUE(client_->remove<Pod>("default", name, options).ok());
  }
  void take_b_out_of_the_zone() {
    change<Node>("", "b", [](Node& node) { node.metadata.labels.erase("zone"); });
  }
};

TEST_F(WakingSuite, APodThatPreventedAPreemptionOnAnotherNodeIsDeleted) {
  create_pod("victim", asking("{cpu: 4}", ", nodeName: a"));
  create_pod("old", asking("{}", ", nodeName: b, priority: 5"));
  start_with_pending(asking("{cpu: 3}", ", priority: 5" + apart("zone")));
  remove_at_once("old");
  EXPECT_TRUE(nominated("a"));
}

TEST_F(WakingSuite, TheNodeOfAnUnwantedPodIsDeleted) {
  create_pod("old", asking("{}", ", nodeName: b"));
  start_with_pending(asking("{}", apart("zone")));
  ASSERT_TRUE(client_->remove<Node>("", "b").ok());
  EXPECT_TRUE(bound("new"));
}

TEST_F(WakingSuite, TheNodeOfARepellingPodLeavesTheZone) {
  create_pod("old", asking("{}", ", nodeName: b" + apart("zone")));
  start_with_pending(asking("{}", apart("rack", "db")));
  take_b_out_of_the_zone();
  EXPECT_TRUE(bound("new"));
}

TEST_F(WakingSuite, ASpreadPodBeginsToTerminate) {
  start_with_skew();
  ASSERT_TRUE(client_->remove<Pod>("default", "old").ok());
  EXPECT_TRUE(bound("new"));
}

TEST_F(WakingSuite, TheEmptiestDomainIsNoLongerSelected) {
  start_with_skew();
  take_b_out_of_the_zone();
  EXPECT_TRUE(bound("new"));
}

TEST_F(WakingSuite, TheNominatedNodeIsCordoned) {
  start_with_victim();
  change<Node>("", "a", [](Node& node) { node.spec.unschedulable = true; });
  EXPECT_TRUE(nominated("b"));
}

TEST_F(WakingSuite, TheNominatedNodeIsDeleted) {
  start_with_victim();
  ASSERT_TRUE(client_->remove<Node>("", "a").ok());
  EXPECT_TRUE(nominated("b"));
}

TEST_F(WakingSuite, AMoreImportantPodTakesTheNomination) {
  start_with_victim();
  create_pod("urgent", asking("{cpu: 4}", ", priority: 9"));
  EXPECT_TRUE(nominated("b"));
}

TEST_F(WakingSuite, TheVictimLeavesNoRoom) {
  start_with_victim();
  create_pod("static", asking("{cpu: 4}", ", nodeName: a, priority: 9"));
  remove_at_once("victim");
  EXPECT_TRUE(nominated("b"));
}

TEST_F(SchedulerSuite, TriesAgainWhenAVolumeWasDetached) {
  using api::corev1::PersistentVolume;
  using api::storagev1::VolumeAttachment;
  const auto create = [&](const auto& object) {
    const auto made = client_->create(*object);
    ASSERT_TRUE(made.ok()) << made.status().to_string();
  };
  create_node(make_node("n1"));
  create(from_yaml<api::storagev1::CSINode>(
      "{metadata: {name: n1}, spec: {drivers: [{name: csi.example.com, nodeID: x, allocatable: {count: 1}}]}}"));
  for (const std::string name : {"old", "new"}) {
    create(from_yaml<PersistentVolume>("{metadata: {name: " + name +
                                       "}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], csi: "
                                       "{driver: csi.example.com, volumeHandle: " +
                                       name + "}}}"));
  }
  create(from_yaml<api::corev1::PersistentVolumeClaim>(
      "{metadata: {name: data, namespace: default, annotations: {pv.kubernetes.io/bind-completed: 'yes'}}, spec: "
      "{storageClassName: '', volumeName: new, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}"));
  create(from_yaml<VolumeAttachment>(
      "{metadata: {name: a}, spec: {attacher: csi.example.com, nodeName: n1, source: {persistentVolumeName: old}}}"));
  start_scheduler();
  create_pod("p",
             "{containers: [{name: c, image: i}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}");
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "Unschedulable"; }));
  EXPECT_THAT(scheduled_condition("p").message, HasSubstr("1 node(s) exceed max volume count"));
  clock_->advance(seconds(2));
  ASSERT_TRUE(client_->remove<VolumeAttachment>("", "a").ok());
  ASSERT_TRUE(bound("p"));
}

TEST_F(SchedulerSuite, TellsAtOnceThatTheNodeOfVolumesInTheMakingIsGone) {
  using api::corev1::PersistentVolumeClaim;
  create_node(make_node("n1"));
  // Nobody provides its volumes.
  const auto storage_class = client_->create(*from_yaml<api::storagev1::StorageClass>(
      "{metadata: {name: disks}, provisioner: csi.example.com, volumeBindingMode: WaitForFirstConsumer}"));
  ASSERT_TRUE(storage_class.ok()) << storage_class.status().to_string();
  const auto claim = client_->create(*from_yaml<PersistentVolumeClaim>(
      "{metadata: {name: data, namespace: default}, spec: {storageClassName: disks, accessModes: [ReadWriteOnce], "
      "resources: {requests: {storage: 1Gi}}}}"));
  ASSERT_TRUE(claim.ok()) << claim.status().to_string();
  start_scheduler();
  create_pod("p",
             "{containers: [{name: c, image: i}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}");
  ASSERT_TRUE(eventually([&] {
    const auto now = client_->get<PersistentVolumeClaim>("default", "data");
    return now.ok() && now->metadata.annotations.get(api::kSelectedNode) == "n1";
  }));
  ASSERT_TRUE(client_->remove<Node>("", "n1").ok());
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "SchedulerError"; }));
  EXPECT_THAT(scheduled_condition("p").message, HasSubstr("node \"n1\" not found"));
}

TEST_F(SchedulerSuite, ServesSeveralProfilesFromOneQueue) {
  create_node(make_node("n1"));
  create_node(make_node("n2", "{}", "{}", "{cpu: 8, memory: 16Gi, pods: 10}"));
  SchedulerOptions options;
  options.profiles.emplace_back();
  ProfileConfig& packing = options.profiles.emplace_back();
  packing.scheduler_name = "packing";
  packing.args.fit.strategy = FitArgs::Strategy::kMostAllocated;
  auto& scores = packing.plugins[static_cast<size_t>(ConfigPoint::kScore)];
  scores.disabled = {"*"};
  scores.enabled = {{"NodeResourcesFit"}};
  start_scheduler(options);
  create_pod("spread", asking("{cpu: 1}"));
  ASSERT_TRUE(bound("spread"));
  EXPECT_EQ(node_of("spread"), "n2");
  create_pod("packed", asking("{cpu: 1}", ", schedulerName: packing"));
  ASSERT_TRUE(bound("packed"));
  EXPECT_EQ(node_of("packed"), "n1") << "2 of 8 CPUs are taken there, 1 of 4 here and one more";
  create_pod("foreign", asking("{cpu: 1}", ", schedulerName: another"));
  create_pod("last", asking("{cpu: 1}"));
  ASSERT_TRUE(bound("last"));
  EXPECT_EQ(node_of("foreign"), "");
}

TEST_F(SchedulerSuite, LeavesTheOthersPodsToAnotherScheduler) {
  create_node(make_node("n1"));
  start_scheduler();
  SchedulerOptions options;
  options.scheduler_name = "other";
  options.random_seed = 1;
  auto own = raw("kube-scheduler");
  const auto second = Scheduler::create(
      {client::Client(own), std::make_shared<client::InformerFactory>(own, real_clock()),
       std::make_shared<client::EventBroadcaster>(client::Client(own), real_clock()), clock_, options});
  ASSERT_TRUE(second->start().ok());
  // Neither gives away what the other has taken: four CPUs in all.
  for (int i = 0; i < 2; ++i) {
    create_pod("a" + std::to_string(i), asking("{cpu: 1}"));
    create_pod("b" + std::to_string(i), asking("{cpu: 1}", ", schedulerName: other"));
    ASSERT_TRUE(bound("a" + std::to_string(i)));
    ASSERT_TRUE(bound("b" + std::to_string(i)));
  }
  ASSERT_TRUE(until([&] { return !event_message("b1", "Scheduled").empty(); }));
  create_pod("too-much", asking("{cpu: 1}", ", schedulerName: other"));
  ASSERT_TRUE(until([&] { return scheduled_condition("too-much").reason == "Unschedulable"; }));
  second->stop();
}

TEST_F(SchedulerSuite, RefusesToStartWithAProfileThatCannotWork) {
  SchedulerOptions options;
  options.profiles.emplace_back().plugins[static_cast<size_t>(ConfigPoint::kBind)].disabled = {"*"};
  auto own = raw("kube-scheduler");
  const auto scheduler = Scheduler::create(
      {client::Client(own), std::make_shared<client::InformerFactory>(own, real_clock()),
       std::make_shared<client::EventBroadcaster>(client::Client(own), real_clock()), clock_, options});
  EXPECT_THAT(scheduler->start().message(), HasSubstr("at least one bind plugin"));
}

/// Reserves, waits for permission and for a claim's annotation, and keeps a diary.
class Careful final : public Plugin {
 public:
  explicit Careful(const PluginContext& context)
      : waiting(context.waiting), claims(context.informers->informer<api::corev1::PersistentVolumeClaim>()) {}

  class Held final : public Reservation {
   public:
    explicit Held(Careful& plugin) : plugin_(plugin) {}
    Result<Progress> pre_bind() override {
      plugin_.note("pre_bind");
      if (plugin_.fails) return Status::unavailable("no disk");
      return Progress{.done = plugin_.claims.get("default", "claim") != nullptr};
    }
    void unreserve() override { plugin_.note("unreserve"); }
    void post_bind() override { plugin_.note("post_bind"); }

   private:
    Careful& plugin_;
  };

  std::string_view name() const override { return "Careful"; }
  uint32_t points() const override { return point_bit(Point::kReserve) | point_bit(Point::kPermit); }
  Result<std::unique_ptr<Reservation>> reserve(const PodInfo&, const NodeInfo& node, const Cache&) override {
    note("reserve " + node.name);
    return std::unique_ptr<Reservation>(std::make_unique<Held>(*this));
  }
  Permission permit(const PodInfo&, const NodeInfo&) override {
    if (!permits) return {Permission::Answer::kWait, seconds(30)};
    return {};
  }
  uint32_t changes() const override { return kClaimAdded; }

  void note(const std::string& entry) {
    const std::lock_guard lock(mutex);
    diary.push_back(entry);
  }
  std::vector<std::string> read() {
    const std::lock_guard lock(mutex);
    return diary;
  }
  WaitingPods* waiting;
  client::Informer<api::corev1::PersistentVolumeClaim>& claims;
  std::atomic<bool> permits = true;
  std::atomic<bool> fails = false;
  std::mutex mutex;
  std::vector<std::string> diary;
};

class CarefulSuite : public SchedulerSuite {
 protected:
  void start_careful(bool permits, bool fails) {
    create_node(make_node("n1"));
    SchedulerOptions options;
    options.more_plugins.push_back({"Careful", 0, true, [=, this](const PluginContext& context) {
                                      plugin_ = std::make_shared<Careful>(context);
                                      plugin_->permits = permits;
                                      plugin_->fails = fails;
                                      return plugin_;
                                    }});
    start_scheduler(options);
  }
  void create_claim() {
    ASSERT_TRUE(client_
                    ->create(*from_yaml<api::corev1::PersistentVolumeClaim>(
                        "{metadata: {name: claim, namespace: default}, spec: {accessModes: [ReadWriteOnce], resources: "
                        "{requests: {storage: 1Gi}}}}"))
                    .ok());
  }
  std::shared_ptr<Careful> plugin_;
};

TEST_F(CarefulSuite, PreparationsMayWaitForTheClusterWithoutHoldingOthersUp) {
  start_careful(true, false);
  create_pod("p", asking("{cpu: 1}"));
  ASSERT_TRUE(eventually([&] { return plugin_->read().size() >= 2; }));
  EXPECT_THAT(plugin_->read(), ::testing::ElementsAre("reserve n1", "pre_bind"));
  EXPECT_EQ(node_of("p"), "");
  create_claim();
  ASSERT_TRUE(bound("p"));
  ASSERT_TRUE(eventually([&] { return plugin_->read().back() == "post_bind"; }));
}

TEST_F(CarefulSuite, WhatFailsToPrepareIsGivenBack) {
  start_careful(true, true);
  create_pod("p", asking("{cpu: 1}"));
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "SchedulerError"; }));
  EXPECT_EQ(scheduled_condition("p").message, "running PreBind plugin \"Careful\": no disk");
  EXPECT_THAT(plugin_->read(), ::testing::ElementsAre("reserve n1", "pre_bind", "unreserve"));
  plugin_->fails = false;
  create_claim();
  ASSERT_TRUE(clock_->wait_for_waiters(1));
  clock_->advance(seconds(1));
  ASSERT_TRUE(bound("p"));
}

TEST_F(CarefulSuite, PermissionIsWaitedForOnlySoLong) {
  start_careful(false, false);
  create_claim();
  create_pod("p", asking("{cpu: 1}"));
  ASSERT_TRUE(clock_->wait_for_waiters(1));
  clock_->advance(seconds(30));
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "Unschedulable"; }));
  EXPECT_EQ(scheduled_condition("p").message,
            "0/1 nodes are available: 1 rejected due to timeout after waiting 30s at plugin Careful.");
  create_pod("q", asking("{cpu: 1}"));
  ASSERT_TRUE(eventually([&] { return plugin_->read().size() >= 3 && pod("q") != nullptr; }));
  EXPECT_EQ(node_of("q"), "");
  plugin_->waiting->allow(pod("q")->metadata.uid, "Careful");
  ASSERT_TRUE(bound("q"));
}

TEST_F(SchedulerSuite, IdlesWithoutTimers) {
  create_node(make_node("n1"));
  start_scheduler();
  create_pod("p", asking("{cpu: 1}"));
  ASSERT_TRUE(bound("p"));
  EXPECT_EQ(clock_->timers(), 0U) << "no pod waits for a time";
  EXPECT_EQ(clock_->sleepers(), 0U);
}

class DeviceSuite : public SchedulerSuite {
 protected:
  using Claim = api::resourcev1::ResourceClaim;

  void SetUp() override {
    SchedulerSuite::SetUp();
    create<api::resourcev1::DeviceClass>("{metadata: {name: gpu}}");
  }
  template <typename T>
  void create(const std::string& yaml) {
    const Status created = client_->create(*from_yaml<T>(yaml)).status();
    ASSERT_TRUE(created.ok()) << created.to_string();
  }
  void create_node_with(const std::string& name, const std::string& devices) {
    create_node(make_node(name, "{id: " + name + "}"));
    create<api::resourcev1::ResourceSlice>(
        "{metadata: {name: " + name + "}, spec: {driver: a.example, nodeName: " + name +
        ", pool: {resourceSliceCount: 1, name: " + name + "}, devices: " + devices + "}}");
  }
  void create_claim(const std::string& name, const std::string& more = "") {
    create<Claim>("{metadata: {namespace: default, name: " + name +
                  "}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu" + more + "}}]}}}");
  }
  /// The pod uses the claim "c".
  void create_consumer(const std::string& name, const std::string& more = "") {
    create_pod(name, asking("{cpu: 1}", ", resourceClaims: [{name: c, resourceClaimName: c}]" + more));
  }
};

TEST_F(DeviceSuite, ASelectorFailsOnlyOnNodesThatThePodCouldUse) {
  create_node_with("n1", "[{name: old}]");
  create_node_with("n2", "[{name: new, attributes: {fast: {bool: true}}}]");
  create_claim("c", R"(, selectors: [{cel: {expression: 'device.attributes["a.example"].fast'}}])");
  start_scheduler();
  create_consumer("anywhere");
  ASSERT_TRUE(until([&] { return scheduled_condition("anywhere").reason == "SchedulerError"; }));
  EXPECT_THAT(scheduled_condition("anywhere").message, HasSubstr("CEL runtime error: no such key: fast"));
  create_consumer("placed", ", nodeSelector: {id: n2}");
  ASSERT_TRUE(bound("placed"));
}

TEST_F(DeviceSuite, PodsThatShareAClaimLeaveADeviceThatIsNeverAttached) {
  create_node_with("n1", "[{name: slow, bindingConditions: [Attached], bindingFailureConditions: [Failed]}]");
  create_claim("c");
  start_scheduler();
  // The pods back off after each refusal.
  const auto in_time = [&](const std::function<bool()>& holds) {
    return eventually([&] {
      clock_->advance(std::chrono::milliseconds(200));
      return holds();
    });
  };
  create_consumer("a");
  ASSERT_TRUE(until([&] { return event("a", "BindingConditionsPending") != nullptr; }));
  EXPECT_EQ(event_message("a", "BindingConditionsPending"), "waiting for binding conditions for device on node n1");
  create_consumer("b");
  ASSERT_TRUE(in_time([&] { return event("b", "BindingConditionsPending") != nullptr; }));
  ASSERT_TRUE(client_->remove<api::resourcev1::ResourceSlice>("", "n1").ok());
  create_node_with("n2", "[{name: ready}]");
  clock_->advance(std::chrono::minutes(10));
  EXPECT_TRUE(in_time([&] { return node_of("a") == "n2" && node_of("b") == "n2"; }));
}

TEST_F(DeviceSuite, AnAllocationStaysWhileAnotherClaimOfThePodFitsNowhere) {
  create_node_with("n1", "[{name: a}]");
  create_node_with("n2", "[{name: b}]");
  create_claim("c");
  create_claim("large", ", count: 2");
  auto claim = client_->get<Claim>("default", "c");
  ASSERT_TRUE(claim.ok());
  claim->status =
      from_yaml<Claim>(
          "{status: {allocation: {devices: {results: [{request: r, driver: a.example, pool: n1, device: a}]}, "
          "nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: id, operator: In, values: [n1]}]}]}}}}")
          ->status;
  ASSERT_TRUE(client_->update_status(*claim).ok());
  start_scheduler();
  create_pod("p", asking("{cpu: 1}",
                         ", resourceClaims: [{name: c, resourceClaimName: c}, {name: l, resourceClaimName: large}]"));
  ASSERT_TRUE(until([&] { return scheduled_condition("p").reason == "Unschedulable"; }));
  EXPECT_TRUE(client_->get<Claim>("default", "c")->status.allocation.has_value());
}

}  // namespace
}  // namespace trireme::scheduler
