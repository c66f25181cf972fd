// Pods' whole lives on a hollow runtime and a virtual clock.

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <future>
#include <map>
#include <set>
#include <thread>

#include "api/conditions.h"
#include "api/value.h"
#include "kubelet/cri/hollow_runtime.h"
#include "kubelet/eviction/disk_limits.h"
#include "kubelet/eviction/shutdown.h"
#include "kubelet/images/image_gc.h"
#include "kubelet/pods/pod_manager.h"
#include "kubelet/server/stats.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "net/transport.h"
#include "support/eventually.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

using std::chrono::seconds;
using testing::Contains;
using testing::ElementsAre;

/// An API server that knows no objects but those it was given: what the workers decide is read from the workers.
class SmallApi final : public net::Handler {
 public:
  /// In the default namespace, at "configmaps/settings" for example. An empty one is gone.
  void set(const std::string& name, std::string object) {
    std::lock_guard lock(mutex_);
    objects_["/api/v1/namespaces/default/" + name] = std::move(object);
  }
  /// The same anywhere.
  void set_at(const std::string& path, std::string object) {
    std::lock_guard lock(mutex_);
    objects_[path] = std::move(object);
  }
  /// Somebody has asked for what was not there.
  bool missed(const std::string& path) {
    std::lock_guard lock(mutex_);
    return missed_.contains(path);
  }
  /// Whether the body of a request had this text.
  bool has_received(std::string_view text) {
    const std::lock_guard lock(mutex_);
    return bodies_.contains(text);
  }
  void handle(std::shared_ptr<net::Exchange> exchange) override {
    std::string object;
    {
      std::lock_guard lock(mutex_);
      bodies_ += exchange->request().body;
      const auto found = objects_.find(exchange->request().path());
      if (found != objects_.end()) object = found->second;
      if (object.empty()) missed_.emplace(exchange->request().path());
    }
    if (!object.empty()) return exchange->respond(200, {{"Content-Type", "application/json"}}, std::move(object));
    exchange->respond(404, {{"Content-Type", "application/json"}},
                      std::string(R"({"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound",)"
                                  R"("message":"not found","code":404})"));
  }

 private:
  std::mutex mutex_;
  std::string bodies_;
  std::map<std::string, std::string, std::less<>> objects_;
  std::set<std::string> missed_;
};

std::string config_map(const std::string& name, const std::string& value) {
  return fmt::format(R"({{"kind":"ConfigMap","apiVersion":"v1","metadata":{{"name":"{}","namespace":"default"}},)"
                     R"("data":{{"key":"{}"}}}})",
                     name, value);
}

class PodWorkerTest : public testing::Test {
 protected:
  PodWorkerTest() {
    options_.pod_logs_dir = options_.root_dir + "/logs";
    options_.container_logs_dir = "";
    services_.node.pod_logs_dir = options_.pod_logs_dir;
    runtime_->add_image("docker.io/library/redis:7");
    watcher_ = std::jthread([this](std::stop_token stop) {
      (void)runtime_->watch_exits(
          stop, [] {},
          [this](const std::string& id) {
            if (worker_) worker_->exited(id);
          });
    });
  }
  ~PodWorkerTest() override {
    watcher_.request_stop();
    watcher_.join();
    if (worker_) worker_->stop();
    probes_.stop();
    statuses_.stop();
    pool_.shut_down();
    (void)linux::unmount_under(options_.root_dir);
    (void)linux::remove_tree(options_.root_dir);
  }

  Pod make_pod(const std::string& policy = "Always") {
    Pod pod;
    pod.metadata.name = "redis";
    pod.metadata.namespace_ = "default";
    pod.metadata.uid = "u1";
    pod.spec.restart_policy = policy;
    auto& container = pod.spec.containers.emplace_back();
    container.name = "main";
    container.image = "redis:7";
    return pod;
  }

  void run(const Pod& pod) {
    worker_ = std::make_shared<PodWorker>(services_, std::make_shared<Pod>(pod),
                                          [this](const std::string&) { gone_ = true; });
    worker_->wake();
  }

  /// The workers' threads are real; only their clock is not.
  static constexpr test::Eventually eventually{.pause = std::chrono::milliseconds(0)};
  /// Lets virtual seconds pass until the condition holds.
  template <typename Condition>
  bool passing_time(Condition condition) {
    return eventually([&] {
      if (condition()) return true;
      clock_->advance(seconds(1));
      return false;
    });
  }
  api::corev1::PodStatus status() { return worker_->pod_with_status().status; }
  bool phase_is(std::string_view phase) {
    return eventually([&] { return status().phase == phase; });
  }
  bool waits_with(const std::string& reason) {
    return eventually([&] {
      auto now = status();
      return !now.container_statuses.empty() && now.container_statuses[0].state.waiting &&
             now.container_statuses[0].state.waiting->reason == reason;
    });
  }
  /// How often the runtime was asked for this ("pull:redis").
  int count(const std::string& call) {
    const auto calls = runtime_->calls();
    return static_cast<int>(std::count(calls.begin(), calls.end(), call));
  }
  int starts(const std::string& name = "main") { return count("start:" + name); }
  void run_with_a_pull_that_hangs() {
    Pod pod = make_pod();
    pod.spec.containers[0].image = "huge:1";
    runtime_->hold_pulls(true);
    run(pod);
    EXPECT_TRUE(eventually([&] { return count("pull:docker.io/library/huge:1") > 0; }));
  }
  bool ready() {
    const auto now = status();
    const auto* condition = api::find_condition(now.conditions, "Ready");
    return condition != nullptr && condition->status == "True";
  }
  /// Lets time pass slowly enough for the workers to see all of it.
  template <typename Condition>
  bool in_steps(Duration step, Condition condition) {
    for (int i = 0; i < 1000; ++i) {
      if (condition()) return true;
      clock_->advance(step);
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return false;
  }
  /// Ends the pod, so that nothing of it outlives what a test has on its stack.
  void end() {
    worker_->removed();
    EXPECT_TRUE(passing_time([&] { return gone_.load(); }));
  }
  static api::corev1::Probe probe() {
    api::corev1::Probe probe;
    probe.probe_handler.exec.emplace().command = {"check"};
    probe.period_seconds = 1;
    return probe;
  }

  static KubeletOptions in_temporary_directory() {
    char name[] = "/tmp/trireme-worker-XXXXXX";
    KubeletOptions options;
    options.root_dir = ::mkdtemp(name);
    return options;
  }

  KubeletOptions options_ = in_temporary_directory();
  std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  std::shared_ptr<cri::HollowRuntime> runtime_ = std::make_shared<cri::HollowRuntime>(clock_);
  SmallApi api_;
  std::shared_ptr<client::RawClient> raw_ =
      std::make_shared<client::RawClient>(net::in_process_transport(api_, {}), "kubelet-test", false);
  client::Client client_{raw_};
  client::EventBroadcaster broadcaster_{client_, clock_};
  client::EventRecorder events_ = broadcaster_.recorder("kubelet", "n1");
  TaskPool pool_{32};
  RuntimeObserver observer_{runtime_};
  ImageManager images_{runtime_, clock_, &events_};
  ObjectSource objects_{client_, clock_, [](const std::string&) {}};
  TokenSource tokens_{client_, clock_};
  VolumeManager volumes_{options_.root_dir, objects_, tokens_};
  ProbeResults results_;
  std::shared_ptr<PodWorker> worker_;
  ProbeManager probes_{runtime_, clock_, pool_, &events_, results_, [this](const std::string&) { worker_->wake(); }};
  StatusManager statuses_{client_, clock_, pool_};
  Backoff restarts_{clock_, seconds(10), std::chrono::minutes(5)};
  NodeServices services_{
      options_, clock_,   runtime_, pool_,   &events_,  nullptr,   observer_,    images_,
      objects_, volumes_, results_, probes_, statuses_, restarts_, std::nullopt, std::vector<std::string>{"127.0.0.1"},
      "hollow", {},       {}};
  std::atomic<bool> gone_ = false;
  std::jthread watcher_;
};

TEST_F(PodWorkerTest, RunsWaitsOutItsBackOffAndEnds) {
  run(make_pod());
  ASSERT_TRUE(phase_is("Running"));
  EXPECT_THAT(runtime_->calls(), ElementsAre("run_sandbox", "create:main", "start:main"));

  runtime_->exit(runtime_->container_id("main"), 1);
  ASSERT_TRUE(eventually([&] { return starts() == 2; }));
  ASSERT_TRUE(phase_is("Running"));
  runtime_->exit(runtime_->container_id("main"), 1);
  ASSERT_TRUE(waits_with("CrashLoopBackOff"));
  EXPECT_EQ(starts(), 2);
  clock_->advance(seconds(9));
  EXPECT_EQ(starts(), 2);
  ASSERT_TRUE(passing_time([&] { return starts() == 3; }));
  EXPECT_TRUE(eventually([&] { return status().container_statuses[0].restart_count == 2; }));

  worker_->removed();
  EXPECT_TRUE(eventually([&] { return gone_.load(); }));
  EXPECT_TRUE(runtime_->list_sandboxes({})->empty());
}

TEST_F(PodWorkerTest, AJobSucceedsAndStays) {
  run(make_pod("Never"));
  ASSERT_TRUE(phase_is("Running"));
  runtime_->exit(runtime_->container_id("main"), 0);
  ASSERT_TRUE(phase_is("Succeeded"));
  EXPECT_EQ(starts(), 1);
  EXPECT_FALSE(gone_);
  EXPECT_FALSE(runtime_->container_id("main").empty());

  EXPECT_TRUE(eventually([&] { return worker_->discard_containers(); }));
  EXPECT_FALSE(worker_->discard_containers());
  EXPECT_TRUE(eventually([&] { return runtime_->list_containers({})->empty(); }));
  EXPECT_EQ(status().container_statuses.at(0).state.terminated->exit_code, 0);
}

/// A pod whose status shows a running container of which the runtime knows nothing.
Pod with_lost_container(Pod pod) {
  pod.status.phase = "Running";
  auto& before = pod.status.container_statuses.emplace_back();
  before.name = "main";
  before.container_id = "hollow://lost";
  before.restart_count = 3;
  before.state.running.emplace();
  return pod;
}

TEST_F(PodWorkerTest, LostContainerOfAJobDoesNotRunAgain) {
  run(with_lost_container(make_pod("Never")));
  EXPECT_TRUE(phase_is("Failed"));
  EXPECT_EQ(starts(), 0);
}

TEST_F(PodWorkerTest, LostContainerCountsAsARestart) {
  run(with_lost_container(make_pod()));
  ASSERT_TRUE(eventually([&] { return status().container_statuses.at(0).restart_count == 4; }));
  const auto last = status().container_statuses.at(0).last_state.terminated;
  EXPECT_TRUE(last && last->reason == "ContainerStatusUnknown");
}

TEST_F(PodWorkerTest, ImagesAreTriedAgainWithBackOff) {
  Pod pod = make_pod();
  pod.spec.containers[0].image = "absent:1";
  runtime_->set_registry({"docker.io/library/other:1"});
  run(pod);
  ASSERT_TRUE(waits_with("ErrImagePull"));
  const auto pulls = [&] { return count("pull:docker.io/library/absent:1"); };
  EXPECT_EQ(pulls(), 1);
  worker_->wake();
  ASSERT_TRUE(waits_with("ImagePullBackOff"));
  EXPECT_EQ(pulls(), 1);
  runtime_->set_registry({});
  ASSERT_TRUE(passing_time([&] { return status().phase == "Running"; }));
  EXPECT_EQ(pulls(), 2);
}

TEST_F(PodWorkerTest, ContainerWaitsForTheImageOfItsVolumeAndMountsIt) {
  Pod pod = make_pod();
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = "model";
  volume.volume_source.image.emplace().reference = "model:1";
  auto& mount = pod.spec.containers[0].volume_mounts.emplace_back();
  mount.name = "model";
  mount.mount_path = "/model";
  mount.sub_path = "weights/";
  runtime_->set_registry({"docker.io/library/other:1"});
  run(pod);
  ASSERT_TRUE(waits_with("ErrImagePull"));
  runtime_->set_registry({});
  ASSERT_TRUE(passing_time([&] { return status().phase == "Running"; }));
  const cri::Mount mounted = runtime_->config_of(runtime_->container_id("main")).mounts.at(0);
  EXPECT_EQ(mounted.image, runtime_->image_status("docker.io/library/model:1")->id);
  EXPECT_EQ(mounted.container_path, "/model");
  EXPECT_EQ(mounted.image_sub_path, "weights");
  EXPECT_TRUE(mounted.read_only);

  options_.image_minimum_gc_age = {};
  EXPECT_TRUE(ImageCollector(*runtime_, options_, events_, "").remove_unused(clock_->now()).ok());
  EXPECT_TRUE(runtime_->image_status("docker.io/library/model:1").ok());
}

TEST_F(PodWorkerTest, ImagesOfTheFolderAreNotPulledWhateverThePolicy) {
  const std::string folder = options_.root_dir + "/images";
  ASSERT_TRUE(linux::make_dirs(folder).ok());
  ASSERT_TRUE(linux::write_file(folder + "/redis.tar", "archive").ok());
  ImageFolder archives(folder, runtime_, [&](const std::string&) -> Result<std::vector<std::string>> {
    runtime_->add_image("docker.io/library/redis:latest");
    return std::vector<std::string>{"docker.io/library/redis:latest"};
  });
  archives.start();
  ImageManager images(runtime_, clock_, &events_, &archives);
  api::corev1::Container container;
  container.image = "redis";
  container.image_pull_policy = "Always";
  const auto no_secrets = [] { return std::vector<api::corev1::Secret>(); };
  EXPECT_FALSE(images.ensure(image_of(make_pod(), container), no_secrets, {}).failure);
  EXPECT_EQ(count("pull:docker.io/library/redis:latest"), 0);
  // Without its archive it is an image like any other.
  ASSERT_TRUE(linux::remove_tree(folder).ok());
  EXPECT_FALSE(images.ensure(image_of(make_pod(), container), no_secrets, {}).failure);
  EXPECT_EQ(count("pull:docker.io/library/redis:latest"), 1);
}

TEST_F(PodWorkerTest, BadNamesAndMissingReferencesAreNamed) {
  Pod pod = make_pod();
  pod.spec.containers[0].image = "Bad Name";
  run(pod);
  EXPECT_TRUE(waits_with("InvalidImageName"));
  worker_->removed();
  ASSERT_TRUE(eventually([&] { return gone_.load(); }));

  pod = make_pod();
  pod.metadata.uid = "u2";
  pod.spec.containers[0].env_from.emplace_back().config_map_ref.emplace().local_object_reference.name = "absent";
  run(pod);
  EXPECT_TRUE(waits_with("CreateContainerConfigError"));
}

TEST_F(PodWorkerTest, SandboxTroubleIsTriedAgain) {
  std::atomic<int> left = 2;
  runtime_->set_fault([&](const std::string& operation) {
    return operation == "run_sandbox" && left-- > 0 ? Status::internal("no network") : Status();
  });
  run(make_pod());
  EXPECT_TRUE(passing_time([&] { return status().phase == "Running"; }));
  EXPECT_LT(left, 0);
}

TEST_F(PodWorkerTest, WithoutANetworkThereIsNoSandboxButTheHosts) {
  std::atomic<bool> ready = false;
  std::atomic<int> asked = 0;
  services_.network.ready = [&] {
    ++asked;
    return ready ? Status() : Status::unavailable("no plugin");
  };
  Pod pod = make_pod();
  run(pod);
  EXPECT_TRUE(passing_time([&] { return asked > 2; }));
  EXPECT_TRUE(runtime_->calls().empty());
  ready = true;
  EXPECT_TRUE(passing_time([&] { return status().phase == "Running"; }));
  worker_->removed();
  ASSERT_TRUE(passing_time([&] { return gone_.load(); }));
  ready = false;
  pod.metadata.uid = "u2";
  pod.spec.host_network = true;
  run(pod);
  EXPECT_TRUE(passing_time([&] { return status().phase == "Running"; }));
}

TEST_F(PodWorkerTest, NothingStartsBeforeTheNetworkIsReady) {
  std::atomic<int> left = 2;
  std::atomic<bool> early = false;
  std::atomic<bool> forgotten = false;
  services_.network.admit = [&](const auto& pod, const auto&) {
    const auto calls = runtime_->calls();
    early = early || pod->metadata.uid != "u1" || calls.empty() || calls.back() != "run_sandbox";
    return left-- > 0 ? Status::internal("no rules") : Status();
  };
  services_.network.forget = [&](const auto&) { forgotten = true; };
  run(make_pod());
  EXPECT_TRUE(passing_time([&] { return status().phase == "Running"; }));
  EXPECT_FALSE(early);
  EXPECT_EQ(left, -1) << "once for a sandbox that was let pass";
  EXPECT_EQ(count("run_sandbox"), 1) << "the sandbox was kept";
  worker_->removed();
  EXPECT_TRUE(passing_time([&] { return gone_.load(); }));
  EXPECT_TRUE(forgotten);
}

TEST_F(PodWorkerTest, ASandboxThatIsFoundIsMadeKnownToTheNetworkOnce) {
  run(make_pod());
  ASSERT_TRUE(phase_is("Running"));
  worker_->stop();
  std::atomic<int> admitted = 0;
  services_.network.admit = [&](const auto&, const std::vector<std::string>& ips) {
    EXPECT_FALSE(ips.empty());
    ++admitted;
    return Status();
  };
  run(make_pod());  // the node's process has started again
  EXPECT_TRUE(eventually([&] { return admitted == 1; }));
  EXPECT_EQ(starts(), 1);
  worker_->removed();
  EXPECT_TRUE(passing_time([&] { return gone_.load(); }));
  EXPECT_EQ(admitted, 1);
}

TEST_F(PodWorkerTest, ARuntimeClassNamesTheHandler) {
  services_.client = &client_;
  const std::string path = "/apis/node.k8s.io/v1/runtimeclasses/sandboxed";
  Pod pod = make_pod();
  pod.spec.runtime_class_name = "sandboxed";
  run(pod);
  ASSERT_TRUE(eventually([&] { return api_.missed(path); }));
  api_.set_at(path, R"({"kind":"RuntimeClass","apiVersion":"node.k8s.io/v1","metadata":{"name":"sandboxed"},)"
                    R"("handler":"gvisor"})");
  ASSERT_TRUE(passing_time([&] { return status().phase == "Running"; }));
  EXPECT_EQ(runtime_->calls().front(), "run_sandbox:gvisor") << "nothing ran with less isolation before";
  end();
}

TEST_F(PodWorkerTest, ANameIsTheNewPodsAfterAForcedDeletion) {
  PodManager manager(services_);
  const auto former = std::make_shared<Pod>(make_pod());
  const auto present = std::make_shared<Pod>(*former);
  present->metadata.uid = "u2";
  manager.on_pod(nullptr, former);
  EXPECT_TRUE(eventually([&] { return starts() == 1; }));
  runtime_->set_fault([](const std::string& operation) {
    return operation == "stop_container" ? Status::internal("it hangs") : Status();
  });
  manager.on_pod(former, present);
  EXPECT_EQ(manager.count(), 2u);
  const auto found = manager.find("default", "redis");
  EXPECT_TRUE(found && found->pod()->metadata.uid == "u2");
  manager.on_pod(present, nullptr);
  EXPECT_EQ(manager.find("default", "redis"), nullptr);
  runtime_->set_fault({});
  EXPECT_TRUE(passing_time([&] { return manager.count() == 0; }));
}

TEST_F(PodWorkerTest, APodThatLogsMoreThanItMayIsEvicted) {
  PodManager manager(services_);
  const auto pod = std::make_shared<Pod>(make_pod());
  pod->spec.containers[0].resources.limits["ephemeral-storage"] = Quantity::of(32 << 10);
  manager.on_pod(nullptr, pod);
  const auto worker = manager.find_uid("u1");
  const auto phase = [&] { return worker->pod_with_status().status.phase; };
  EXPECT_TRUE(eventually([&] { return phase() == "Running"; }));
  enforce_disk_limits(services_, manager);
  EXPECT_TRUE(worker->occupies());
  const std::string log = options_.pod_logs_dir + "/default_redis_u1/main/0.log";
  EXPECT_TRUE(linux::write_file(log, std::string(64 << 10, 'a')).ok());
  enforce_disk_limits(services_, manager);
  EXPECT_TRUE(eventually([&] { return phase() == "Failed"; }));
  EXPECT_EQ(worker->pod_with_status().status.reason, "Evicted");
  EXPECT_TRUE(eventually([&] { return worker->has_ended(); }));
  EXPECT_FALSE(linux::exists(log));
  EXPECT_TRUE(runtime_->list_containers({})->empty());
  manager.on_pod(pod, nullptr);
  EXPECT_TRUE(passing_time([&] { return manager.count() == 0; }));
}

TEST_F(PodWorkerTest, PersistentVolumesAreNotThePodsEphemeralStorage) {
  PodManager manager(services_);
  StatsProvider stats(services_, manager);
  const auto pod = std::make_shared<Pod>(make_pod());
  auto& volume = pod->spec.volumes.emplace_back();
  volume.name = pod->spec.containers[0].volume_mounts.emplace_back().name = "scratch";
  volume.volume_source.empty_dir.emplace();
  manager.on_pod(nullptr, pod);
  EXPECT_TRUE(eventually([&] { return manager.find_uid("u1")->pod_with_status().status.phase == "Running"; }));
  const auto used = [&] {
    auto summary = std::async(std::launch::async, [&] { return stats.summary(false); });
    // It takes a second for the rates.
    EXPECT_TRUE(passing_time([&] { return summary.wait_for(seconds(0)) == std::future_status::ready; }));
    const auto value = api::parse_value(summary.get().value());
    return value->at_path({"pods", "0", "ephemeral-storage", "usedBytes"})->as_int();
  };
  const int64_t before = used();
  const std::string much(64 << 10, 'a');
  // As it looks when it is mounted from the same file system.
  const std::string persistent = volumes_.pod_dir("u1") + "/volumes/kubernetes.io~local-volume/pv";
  EXPECT_TRUE(linux::make_dirs(persistent).ok());
  EXPECT_TRUE(linux::write_file(persistent + "/file", much).ok());
  EXPECT_EQ(used(), before);
  EXPECT_TRUE(linux::write_file(volumes_.volume_path(*pod, volume) + "/file", much).ok());
  EXPECT_GE(used(), before + (64 << 10));
  manager.on_pod(pod, nullptr);
  EXPECT_TRUE(passing_time([&] { return manager.count() == 0; }));
}

TEST_F(PodWorkerTest, LinksToLogsGoWithTheirContainers) {
  options_.container_logs_dir = options_.root_dir + "/links";
  run(make_pod());
  ASSERT_TRUE(phase_is("Running"));
  const std::string first = fmt::format("redis_default_main-{}.log", runtime_->container_id("main"));
  const auto links = [&] { return linux::list_dir(options_.container_logs_dir); };
  EXPECT_THAT(links(), ElementsAre(first));
  for (int started = 2; started <= 3; ++started) {
    runtime_->exit(runtime_->container_id("main"), 1);
    ASSERT_TRUE(passing_time([&] { return starts() == started; }));
  }
  EXPECT_TRUE(eventually([&] { return !testing::Matches(Contains(first))(links()); }));
  end();
  EXPECT_TRUE(links().empty());
}

TEST_F(PodWorkerTest, OfLongLastWordsTheEndIsTold) {
  Pod pod = make_pod("Never");
  pod.spec.containers[0].termination_message_path = "/dev/termination-log";
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  const std::string words = std::string(5000, 'a') + "the cause";
  ASSERT_TRUE(linux::write_file(volumes_.termination_log("u1", "main", 0), words).ok());
  runtime_->exit(runtime_->container_id("main"), 1);
  ASSERT_TRUE(phase_is("Failed"));
  EXPECT_EQ(status().container_statuses[0].state.terminated->message, words.substr(words.size() - 4096));
}

TEST_F(PodWorkerTest, ADeletedPodDoesNotWaitForItsImage) {
  run_with_a_pull_that_hangs();
  worker_->removed();
  EXPECT_TRUE(eventually([&] { return gone_.load(); }));
  runtime_->hold_pulls(false);
}

TEST_F(PodWorkerTest, NobodyWaitsForAnImageWhenTheKubeletStops) {
  run_with_a_pull_that_hangs();
  worker_->stop();
  std::atomic<bool> ended = false;
  std::jthread ending([&] {
    pool_.shut_down();
    ended = true;
  });
  EXPECT_TRUE(eventually([&] { return ended.load(); }));
  runtime_->hold_pulls(false);
}

TEST_F(PodWorkerTest, ADeletedPodDoesNotWaitForItsPostStartHook) {
  Pod pod = make_pod();
  pod.spec.containers[0].lifecycle.emplace().post_start.emplace().sleep.emplace().seconds = 3600;
  run(pod);
  ASSERT_TRUE(eventually([&] { return starts() == 1; }));
  pod.metadata.deletion_timestamp = api::Time(clock_->now());
  worker_->update(std::make_shared<Pod>(pod));
  EXPECT_TRUE(eventually([&] { return count("stop:main") > 0; }));
  end();
}

TEST_F(PodWorkerTest, SidecarsEndInReverseWithinThePodsGrace) {
  Pod pod = make_pod();
  for (const char* name : {"first", "second"}) {
    Container sidecar = pod.spec.containers[0];
    sidecar.name = name;
    sidecar.restart_policy = "Always";
    pod.spec.init_containers.push_back(sidecar);
  }
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  runtime_->set_fault([&](const std::string& operation) {
    if (operation == "stop_container") clock_->advance(seconds(10));
    return Status();
  });
  worker_->removed();
  ASSERT_TRUE(eventually([&] { return gone_.load(); }));
  std::vector<std::string> stops;
  for (const std::string& call : runtime_->calls()) {
    if (call.starts_with("stop:")) stops.push_back(call);
  }
  EXPECT_THAT(stops, ElementsAre("stop:main", "stop:second", "stop:first"));
  EXPECT_EQ(runtime_->last_grace(), seconds(10)) << "of thirty";
}

TEST_F(PodWorkerTest, ASidecarsPreStopHookDoesNotWaitForItsTurn) {
  Pod pod = make_pod();
  Container sidecar = pod.spec.containers[0];
  sidecar.name = "proxy";
  sidecar.restart_policy = "Always";
  sidecar.lifecycle.emplace().pre_stop.emplace().exec.emplace().command = {"drain"};
  pod.spec.init_containers.push_back(sidecar);
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  std::atomic<bool> drains = false;
  runtime_->set_fault([&](const std::string& operation) {
    if (operation == "exec_sync") drains = true;
    if (operation == "stop_container") {
      EXPECT_TRUE(eventually([&] { return drains.load(); })) << "while the main container is ending";
    }
    return Status();
  });
  end();
}

TEST_F(PodWorkerTest, AFailedPullSoonShowsAsBackOff) {
  Pod pod = make_pod();
  pod.spec.containers[0].image = "absent:1";
  runtime_->set_registry({"docker.io/library/other:1"});
  run(pod);
  ASSERT_TRUE(waits_with("ErrImagePull"));
  clock_->advance(seconds(3));
  EXPECT_TRUE(waits_with("ImagePullBackOff"));
  EXPECT_EQ(count("pull:docker.io/library/absent:1"), 1);
}

TEST_F(PodWorkerTest, AShutdownEndsCriticalPodsLast) {
  PodManager manager(services_);
  const auto critical = std::make_shared<Pod>(make_pod()), regular = std::make_shared<Pod>(make_pod());
  critical->spec.priority = 2'000'000'000;
  critical->spec.containers[0].name = "critical";
  regular->metadata.uid = "u2";
  for (const auto& pod : {critical, regular}) manager.on_pod(nullptr, pod);
  EXPECT_TRUE(eventually([&] { return starts() + starts("critical") == 2; }));
  KubeletOptions options;
  options.shutdown_grace_period = std::chrono::hours(20);
  options.shutdown_grace_period_critical_pods = seconds(7);
  auto ended =
      std::async(std::launch::async, [&] { end_pods_for_shutdown(manager, shutdown_stages(options), *clock_, {}); });
  EXPECT_TRUE(in_steps(std::chrono::milliseconds(100),
                       [&] { return ended.wait_for(seconds(0)) == std::future_status::ready; }));
  EXPECT_TRUE(eventually([&] { return manager.find_uid("u1")->has_ended(); }));
  const auto calls = runtime_->calls();
  EXPECT_LT(std::ranges::find(calls, "stop:main"), std::ranges::find(calls, "stop:critical"));
  EXPECT_LE(runtime_->last_grace(), seconds(7));
  const auto status = manager.find_uid("u2")->pod_with_status().status;
  EXPECT_EQ(status.phase + " " + status.reason, "Failed Terminated");
  EXPECT_TRUE(api::is_condition_true(status.conditions, "DisruptionTarget"));
  for (const auto& pod : {critical, regular}) manager.on_pod(pod, nullptr);
  EXPECT_TRUE(passing_time([&] { return manager.count() == 0; }));
}

TEST_F(PodWorkerTest, StartupResultIsForgottenWithItsContainer) {
  Pod pod = make_pod();
  pod.spec.containers[0].startup_probe = probe();
  run(pod);
  ASSERT_TRUE(passing_time([&] { return ready(); }));
  const std::string id = runtime_->container_id("main");
  end();
  EXPECT_FALSE(results_.get(id, ProbeKind::kStartup).has_value());
}

TEST_F(PodWorkerTest, ADeadlineEndsThePod) {
  Pod pod = make_pod();
  pod.spec.active_deadline_seconds = 30;
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  ASSERT_TRUE(passing_time([&] { return status().phase == "Failed"; }));
  EXPECT_EQ(status().reason, "DeadlineExceeded");
  EXPECT_THAT(runtime_->calls(), Contains("stop:main"));
}

TEST_F(PodWorkerTest, AStopThatFailsIsAnEventAndIsRepeated) {
  runtime_->set_fault(
      [](const std::string& call) { return call == "stop_container" ? Status::internal("the shim hangs") : Status(); });
  Pod pod = make_pod();
  pod.spec.active_deadline_seconds = 30;
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  EXPECT_TRUE(passing_time([&] { return api_.has_received("error killing pod: the shim hangs"); }));
  EXPECT_TRUE(passing_time([&] { return status().phase == "Failed"; }));  // The sandbox's end kills the container.
}

TEST_F(PodWorkerTest, ALaterRetryDoesNotCancelAnOverdueTimer) {
  Pod pod = make_pod();
  pod.spec.active_deadline_seconds = 1;
  runtime_->set_fault([this](const std::string& call) {
    const bool fails = call == "create_container" && clock_->sleep_for(seconds(1), {});
    return fails ? Status::unavailable("busy") : Status();
  });
  // This timer holds up the deadline's until the worker has planned its retry.
  const auto slow = clock_->call_after(seconds(1), [&] { EXPECT_TRUE(waits_with("CreateContainerError")); });
  run(pod);
  ASSERT_TRUE(eventually([&] { return clock_->sleepers() > 0; }));
  clock_->advance(seconds(1));
  EXPECT_TRUE(phase_is("Failed"));
}

TEST_F(PodWorkerTest, AFailedLivenessProbeRestartsTheContainer) {
  std::atomic<int> code = 0;
  runtime_->set_exec([&](const auto&) { return cri::ExecResult{"", "", code}; });
  Pod pod = make_pod();
  auto& probe = pod.spec.containers[0].liveness_probe.emplace();
  probe.probe_handler.exec.emplace().command = {"check"};
  probe.period_seconds = 1;
  probe.failure_threshold = 2;
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  code = 1;
  EXPECT_TRUE(passing_time([&] { return starts() >= 2; }));
  EXPECT_THAT(runtime_->calls(), Contains("stop:main"));
}

TEST_F(PodWorkerTest, ContainersThatAreKilledForTheirProbesBackOff) {
  runtime_->set_exec([](const auto&) { return cri::ExecResult{"", "", 1}; });
  Pod pod = make_pod();
  pod.spec.containers[0].liveness_probe = probe();
  run(pod);
  EXPECT_TRUE(in_steps(seconds(1), [&] {
    const auto now = status();
    return !now.container_statuses.empty() && now.container_statuses[0].state.waiting &&
           now.container_statuses[0].state.waiting->reason == "CrashLoopBackOff";
  }));
  end();
}

TEST_F(PodWorkerTest, AProbeThatCannotRunSaysNothingOfTheContainer) {
  std::atomic<bool> late = false;
  std::atomic<int> tries = 0;
  runtime_->set_fault([&](const std::string& operation) {
    if (operation != "exec_sync") return Status();
    ++tries;
    return late ? Status::timeout("too slow") : Status::unavailable("no runtime");
  });
  Pod pod = make_pod();
  pod.spec.containers[0].liveness_probe = probe();
  pod.spec.containers[0].liveness_probe->failure_threshold = 2;
  run(pod);
  EXPECT_TRUE(passing_time([&] { return tries > 5; }));
  EXPECT_EQ(starts(), 1);
  late = true;
  EXPECT_TRUE(passing_time([&] { return starts() > 1; }));
  end();
}

TEST_F(PodWorkerTest, AContainerThatCannotBeStoppedGetsNoSecondBesideIt) {
  std::atomic<bool> stuck = true;
  std::atomic<int> tries = 0;
  runtime_->set_fault([&](const std::string& operation) {
    if (operation != "stop_container") return Status();
    ++tries;
    return stuck ? Status::internal("stuck") : Status();
  });
  runtime_->set_exec([](const auto&) { return cri::ExecResult{"", "", 1}; });
  Pod pod = make_pod();
  pod.spec.containers[0].liveness_probe = probe();
  run(pod);
  EXPECT_TRUE(passing_time([&] { return tries > 2; }));
  EXPECT_EQ(starts(), 1);
  stuck = false;
  EXPECT_TRUE(passing_time([&] { return starts() > 1; }));
  end();
}

TEST_F(PodWorkerTest, APodThatDrainsIsReadyAsLongAsItsProbeSaysSo) {
  std::atomic<bool> stopping = false, released = false;
  std::atomic<int> code = 0;
  runtime_->set_fault([&](const std::string& operation) {
    if (operation != "stop_container") return Status();
    stopping = true;
    while (!released) std::this_thread::yield();
    return Status();
  });
  runtime_->set_exec([&](const auto&) { return cri::ExecResult{"", "", code}; });
  Pod pod = make_pod();
  pod.spec.containers[0].readiness_probe = probe();
  run(pod);
  EXPECT_TRUE(passing_time([&] { return ready(); }));
  pod.metadata.deletion_timestamp = api::Time(clock_->now());
  worker_->update(std::make_shared<Pod>(pod));
  EXPECT_TRUE(eventually([&] { return stopping.load(); }));
  EXPECT_TRUE(ready());
  code = 1;
  EXPECT_TRUE(passing_time([&] { return !ready(); }));
  released = true;
  end();
}

TEST_F(PodWorkerTest, APodThatDrainsStaysReadyWhenTheKubeletStartsAgain) {
  Pod pod = make_pod();
  run(pod);
  ASSERT_TRUE(eventually([&] { return ready(); }));
  worker_->stop();
  std::atomic<bool> stopping = false, released = false;
  runtime_->set_fault([&](const std::string& operation) {
    if (operation != "stop_container") return Status();
    stopping = true;
    while (!released) std::this_thread::yield();
    return Status();
  });
  // Probes that this process knows nothing of, as after its start.
  pod.spec.containers[0].readiness_probe = probe();
  pod.spec.containers[0].startup_probe = probe();
  pod.status = status();
  pod.metadata.deletion_timestamp = api::Time(clock_->now());
  run(pod);
  EXPECT_TRUE(eventually([&] { return stopping.load(); }));
  EXPECT_TRUE(ready());
  released = true;
  end();
}

TEST_F(PodWorkerTest, APodStaysReadyWhenTheKubeletStopsDuringItsFirstSync) {
  Pod pod = make_pod();
  run(pod);
  ASSERT_TRUE(eventually([&] { return ready(); }));
  worker_->stop();
  std::atomic<bool> stopped = false;
  pod.spec.containers[0].readiness_probe = probe();
  pod.status = status();
  worker_ = std::make_shared<PodWorker>(services_, std::make_shared<Pod>(pod), [](const std::string&) {});
  runtime_->set_fault([&](const std::string&) {
    worker_->stop();
    probes_.stop();
    stopped = true;
    return Status();
  });
  worker_->wake();
  EXPECT_TRUE(eventually([&] { return stopped.load(); }));
  pool_.shut_down();
  EXPECT_TRUE(ready());
}

TEST_F(PodWorkerTest, InitContainersRunAgainWhenTheSandboxWasLost) {
  Pod pod = make_pod("OnFailure");
  pod.spec.init_containers = pod.spec.containers;
  pod.spec.init_containers[0].name = "init";
  run(pod);
  ASSERT_TRUE(eventually([&] { return starts("init") == 1; }));
  runtime_->exit(runtime_->container_id("init"), 0);
  ASSERT_TRUE(phase_is("Running"));
  ASSERT_TRUE(runtime_->stop_sandbox(runtime_->list_sandboxes({})->front().id).ok());
  ASSERT_TRUE(passing_time([&] { return starts("init") == 2; }));
  EXPECT_EQ(starts(), 1);
  runtime_->exit(runtime_->container_id("init"), 0);
  EXPECT_TRUE(passing_time([&] { return starts() == 2; }));
}

TEST_F(PodWorkerTest, PodThatWaitsForAVolumePullsItsImageOnce) {
  Pod pod = make_pod();
  pod.spec.containers[0].image_pull_policy = "Always";
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = pod.spec.containers[0].volume_mounts.emplace_back().name = "settings";
  volume.volume_source.config_map.emplace().local_object_reference.name = "absent";
  run(pod);
  const auto& failed_mounts = services_.metrics->storage_calls.of({"volume_mount", "fail-unknown"});
  ASSERT_TRUE(passing_time([&] { return failed_mounts.count() >= 4; }));
  EXPECT_EQ(count("pull:docker.io/library/redis:7"), 1);
}

TEST_F(PodWorkerTest, AConfigMapThatIsGoneHoldsNothingElseUp) {
  Pod pod = make_pod();
  for (const char* name : {"gone", "kept"}) {
    api_.set(std::string("configmaps/") + name, config_map(name, "1"));
    auto& volume = pod.spec.volumes.emplace_back();
    volume.name = name;
    volume.volume_source.config_map.emplace().local_object_reference.name = name;
    auto& mount = pod.spec.containers[0].volume_mounts.emplace_back();
    mount.name = name;
    mount.mount_path = std::string("/") + name;
  }
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  api_.set("configmaps/gone", "");
  api_.set("configmaps/kept", config_map("kept", "2"));
  worker_->volumes_changed();
  const auto content = [&](size_t volume) {
    auto text = linux::read_file(volumes_.volume_path(pod, pod.spec.volumes[volume]) + "/key");
    return text.ok() ? *text : std::string();
  };
  EXPECT_TRUE(eventually([&] { return content(1) == "2"; }));
  EXPECT_EQ(content(0), "1");
  runtime_->exit(runtime_->container_id("main"), 1);
  EXPECT_TRUE(eventually([&] { return starts() == 2; }));
}

TEST_F(PodWorkerTest, VolumesStayCurrentWhileAContainerBacksOff) {
  api_.set("configmaps/settings", config_map("settings", "1"));
  Pod pod = make_pod();
  Container other = pod.spec.containers[0];
  other.name = "other";
  pod.spec.containers.push_back(other);
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = pod.spec.containers[0].volume_mounts.emplace_back().name = "settings";
  volume.volume_source.config_map.emplace().local_object_reference.name = "settings";
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  runtime_->exit(runtime_->container_id("main"), 1);
  ASSERT_TRUE(eventually([&] { return starts() == 2; }));
  runtime_->exit(runtime_->container_id("main"), 1);
  ASSERT_TRUE(waits_with("CrashLoopBackOff"));
  api_.set("configmaps/settings", config_map("settings", "2"));
  worker_->volumes_changed();
  EXPECT_TRUE(eventually([&] {
    auto text = linux::read_file(volumes_.volume_path(pod, volume) + "/key");
    return text.ok() && *text == "2";
  }));
}

TEST_F(PodWorkerTest, TokensAreRenewedWhateverWokeTheWorkerBefore) {
  const std::string folder = options_.root_dir + "/try";
  if (!linux::make_dirs(folder).ok() || !linux::mount_tmpfs(folder, 0, 0700).ok()) GTEST_SKIP() << "needs a tmpfs";
  ASSERT_TRUE(linux::unmount(folder).ok());
  const auto issue = [&](const std::string& token) {
    api_.set(
        "serviceaccounts/default/token",
        fmt::format(R"({{"kind":"TokenRequest","apiVersion":"authentication.k8s.io/v1","status":{{"token":"{}"}}}})",
                    token));
  };
  issue("first");
  Pod pod = make_pod();
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = pod.spec.containers[0].volume_mounts.emplace_back().name = "token";
  auto& source = volume.volume_source.projected.emplace().sources.emplace_back().service_account_token.emplace();
  source.path = "token";
  source.expiration_seconds = 3600;
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  issue("second");
  // Its end does not show in the runtime's books: the worker looks again soon, with its only timer.
  worker_->exited(runtime_->container_id("main"));
  ASSERT_TRUE(eventually([&] { return clock_->next_due().value_or(seconds(60)) < seconds(1); }));
  for (int i = 0; i < 100; ++i) {
    clock_->advance(std::chrono::milliseconds(100));
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  EXPECT_TRUE(in_steps(std::chrono::minutes(1), [&] {
    auto text = linux::read_file(volumes_.volume_path(pod, volume) + "/token");
    return text.ok() && *text == "second";
  }));
  end();
}

TEST_F(PodWorkerTest, EphemeralContainersRunOnceAndHoldNothingUp) {
  Pod pod = make_pod("OnFailure");
  run(pod);
  ASSERT_TRUE(phase_is("Running"));
  const auto state = [&](size_t index) {
    const auto statuses = status().ephemeral_container_statuses;
    return index < statuses.size() ? statuses[index].state : api::corev1::ContainerState();
  };
  const auto add = [&](const std::string& name) {
    auto& ephemeral = pod.spec.ephemeral_containers.emplace_back();
    ephemeral.target_container_name = "main";
    auto& common = ephemeral.ephemeral_container_common;
    common.name = name;
    common.image = "busybox:1";
    auto& variable = common.env.emplace_back();
    variable.name = "GREETING";
    variable.value = "hello";
    worker_->update(std::make_shared<Pod>(pod));
  };

  runtime_->set_registry({"docker.io/library/other:1"});
  add("first");
  ASSERT_TRUE(eventually([&] {
    const auto now = state(0);
    return now.waiting && now.waiting->reason == "ErrImagePull";
  }));
  EXPECT_TRUE(ready());
  runtime_->set_registry({});
  ASSERT_TRUE(passing_time([&] { return state(0).running.has_value(); }));
  const auto config = runtime_->config_of(runtime_->container_id("first"));
  EXPECT_EQ(config.security.namespaces.pid, cri::NamespaceMode::kTarget);
  EXPECT_EQ(config.security.namespaces.target_id, runtime_->container_id("main"));
  EXPECT_THAT(config.envs, Contains(testing::Field(&cri::EnvVar::value, "hello")));

  runtime_->exit(runtime_->container_id("first"), 1);
  ASSERT_TRUE(eventually([&] { return state(0).terminated.has_value(); }));
  EXPECT_TRUE(ready());
  runtime_->exit(runtime_->container_id("main"), 1);
  ASSERT_TRUE(eventually([&] { return starts() == 2; }));
  add("second");
  ASSERT_TRUE(eventually([&] { return state(1).running.has_value(); }));
  EXPECT_EQ(starts("first"), 1);

  runtime_->exit(runtime_->container_id("main"), 0);
  EXPECT_TRUE(phase_is("Succeeded"));
  EXPECT_TRUE(eventually([&] { return state(1).terminated.has_value(); }));
  EXPECT_THAT(runtime_->calls(), Contains("stop:second"));
}

}  // namespace
}  // namespace trireme::kubelet
