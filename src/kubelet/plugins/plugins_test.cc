// CSI drivers, device plugins and DRA drivers at a whole kubelet.

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <future>
#include <thread>

#include "api/codec.h"
#include "api/conditions.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "api/yaml.h"
#include "client/csi_names.h"
#include "csi.grpc.pb.h"
#include "device_plugin.grpc.pb.h"
#include "dra.pb.h"
#include "kubelet/cri/grpc_call.h"
#include "kubelet/csi/driver.h"
#include "kubelet/resources/device_plugins.h"
#include "kubelet/resources/driver_health.h"
#include "pod_resources.grpc.pb.h"
#include "registration.grpc.pb.h"
#include "support/hollow_kubelet.h"
#include "support/stalling_proxy.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

/// A gRPC server that answers every method with the bytes that a test has set, and notes the requests.
class ScriptedPlugin {
 public:
  explicit ScriptedPlugin(std::string socket) : socket_(std::move(socket)) {}
  ~ScriptedPlugin() { stop(); }

  /// `method` is the last part of its name.
  void answer(const std::string& method, const google::protobuf::MessageLite& response) {
    const std::lock_guard lock(mutex_);
    answers_[method] = response.SerializeAsString();
  }
  /// Makes `method` a stream that sends `response` after its answer, and stays open.
  void follow_with(const std::string& method, const google::protobuf::MessageLite& response) {
    const std::lock_guard lock(mutex_);
    sequels_[method] = response.SerializeAsString();
  }
  void refuse(const std::string& method, grpc::StatusCode code) {
    const std::lock_guard lock(mutex_);
    refusals_[method] = code;
  }
  /// Later calls of `method` get no answer.
  void hang(const std::string& method) {
    const std::lock_guard lock(mutex_);
    hanging_ = method;
  }
  void introduce(const std::string& type, const std::string& name, const std::string& version) {
    pluginregistration::PluginInfo info;
    info.set_type(type);
    info.set_name(name);
    info.add_supported_versions(version);
    answer("GetInfo", info);
  }
  void start() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("unix://" + socket_, grpc::InsecureServerCredentials());
    builder.RegisterCallbackGenericService(&service_.emplace(*this));
    server_ = builder.BuildAndStart();
  }
  void stop() {
    if (server_) server_->Shutdown(std::chrono::system_clock::now());
    server_.reset();
    ::unlink(socket_.c_str());
  }
  size_t calls(const std::string& method) {
    const std::lock_guard lock(mutex_);
    return requests_[method].size();
  }
  template <typename Request>
  Request last(const std::string& method) {
    const std::lock_guard lock(mutex_);
    Request request;
    EXPECT_TRUE(!requests_[method].empty() && request.ParseFromString(requests_[method].back())) << method;
    return request;
  }

 private:
  class Call final : public grpc::ServerGenericBidiReactor {
   public:
    Call(ScriptedPlugin& plugin, const std::string& method)
        : plugin_(plugin), method_(method.substr(method.rfind('/') + 1)) {
      const std::lock_guard lock(plugin_.mutex_);
      hangs_ = method_ == plugin_.hanging_;
      if (plugin_.sequels_.contains(method_)) sequel_.emplace(plugin_.sequels_[method_]);
      is_stream_ = sequel_ || method_ == "ListAndWatch";
      StartRead(&buffer_);
    }
    void OnReadDone(bool /*ok*/) override {
      grpc::Slice request;
      (void)buffer_.DumpToSingleSlice(&request);
      std::unique_lock lock(plugin_.mutex_);
      plugin_.requests_[method_].emplace_back(request.begin(), request.end());
      const grpc::Slice response(plugin_.answers_[method_]);
      const grpc::StatusCode code = plugin_.refusals_[method_];
      lock.unlock();
      if (hangs_) return;
      if (code != grpc::StatusCode::OK) return Finish(grpc::Status(code, "refused by the test"));
      buffer_ = grpc::ByteBuffer(&response, 1);
      StartWrite(&buffer_);
      if (!is_stream_) finish();
    }
    void OnWriteDone(bool ok) override {
      if (!ok || !sequel_) return;
      buffer_ = grpc::ByteBuffer(&*sequel_, 1);
      sequel_.reset();
      StartWrite(&buffer_);
    }
    void OnCancel() override {
      if (hangs_ || is_stream_) finish();
    }
    void OnDone() override { delete this; }

   private:
    void finish() { Finish(grpc::Status::OK); }

    ScriptedPlugin& plugin_;
    const std::string method_;
    grpc::ByteBuffer buffer_;
    std::optional<grpc::Slice> sequel_;
    bool is_stream_ = false;
    bool hangs_ = false;
  };
  struct Service final : grpc::CallbackGenericService {
    explicit Service(ScriptedPlugin& owner) : plugin(owner) {}
    grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override {
      return new Call(plugin, context->method());
    }
    ScriptedPlugin& plugin;
  };

  const std::string socket_;
  std::mutex mutex_;
  std::map<std::string, std::string> answers_;
  std::map<std::string, std::string> sequels_;
  std::map<std::string, grpc::StatusCode> refusals_;
  std::map<std::string, std::vector<std::string>> requests_;
  std::string hanging_;
  std::optional<Service> service_;
  std::unique_ptr<grpc::Server> server_;
};

class PluginsTest : public HollowKubeletTest {
 protected:
  ~PluginsTest() override { kubelet_.reset(); }

  /// The driver "disk.example.com", and a bound claim "data" of its volume "v1".
  void start_csi_driver(const std::string& driver_spec, const std::vector<::csi::v1::Rpc::Type>& abilities) {
    create<api::storagev1::CSIDriver>("{metadata: {name: disk.example.com}, spec: " + driver_spec + "}");
    const auto claim = create<api::corev1::PersistentVolumeClaim>(
        "{metadata: {name: data}, spec: {volumeName: pv, accessModes: [ReadWriteOnce], resources: {requests: {storage: "
        "2Gi}}}}",
        "default");
    create<api::corev1::PersistentVolume>(
        "{metadata: {name: pv}, spec: {capacity: {storage: 2Gi}, accessModes: [ReadWriteOnce], mountOptions: "
        "[noatime], "
        "csi: {driver: disk.example.com, volumeHandle: v1}, claimRef: {namespace: default, name: data, uid: " +
        claim.metadata.uid + "}}}");
    set_status<api::corev1::PersistentVolumeClaim>("default", "data", "{phase: Bound, capacity: {storage: 1Gi}}");
    plugin_.introduce("CSIPlugin", "disk.example.com", "1.0.0");
    ::csi::v1::NodeInfo info;
    info.set_node_id("id-1");
    info.set_max_volumes_per_node(7);
    (*info.mutable_accessible_topology()->mutable_segments())["example.com/rack"] = "r1";
    plugin_.answer("NodeGetInfo", info);
    ::csi::v1::Capabilities capabilities;
    for (const auto type : abilities) capabilities.add_capabilities()->mutable_rpc()->set_type(type);
    plugin_.answer("NodeGetCapabilities", capabilities);
    plugin_.start();
  }
  /// Does what the attach controller and the driver's attacher would.
  void attach_volume() {
    const std::string name = client::attachment_name("v1", "disk.example.com", "n1");
    create<api::storagev1::VolumeAttachment>(
        "{metadata: {name: " + name +
        "}, spec: {attacher: disk.example.com, nodeName: n1, source: {persistentVolumeName: pv}}}");
    set_status<api::storagev1::VolumeAttachment>("", name, "{attached: true, attachmentMetadata: {lun: '3'}}");
    set_status<Node>("", "n1", "{volumesAttached: [{name: 'kubernetes.io/csi/disk.example.com^v1'}]}");
  }
  Pod create_pod_with_claim(const std::string& name) {
    return create_pod(name, "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]",
                      "volumeMounts: [{name: v, mountPath: /data}]");
  }
  ::v1::PodList pod_resources() {
    ::v1::PodList pods;
    const auto lister =
        ::v1::PodResourcesLister::NewStub(cri::local_channel("unix://" + root_.path() + "/pod-resources/kubelet.sock"));
    EXPECT_TRUE(cri::call_within(std::chrono::seconds(20), [&](auto* context) {
                  context->set_wait_for_ready(true);
                  return lister->List(context, {}, &pods);
                }).ok());
    return pods;
  }

  ScriptedPlugin plugin_{root_.path() + "/plugins_registry/plugin.sock"};
};

TEST_F(PluginsTest, ACsiDriverIsAnnouncedWhileItIsRegistered) {
  start_csi_driver("{}", {});
  const auto drivers = [&] { return client_.get<api::storagev1::CSINode>("", "n1").value_or({}).spec.drivers; };
  ASSERT_TRUE(soon([&] { return drivers().size() == 1; }));
  EXPECT_EQ(
      api::encode_json(drivers()[0]),
      R"({"name":"disk.example.com","nodeID":"id-1","topologyKeys":["example.com/rack"],"allocatable":{"count":7}})");
  EXPECT_EQ(node().metadata.labels.get("example.com/rack"), "r1");
  plugin_.stop();
  EXPECT_TRUE(soon([&] { return drivers().empty(); }));
}

TEST_F(PluginsTest, APodFailsWhenItsNodeCanAttachNoMoreVolumes) {
  const auto clock = std::make_shared<test::VirtualClock>();
  clock_ = clock;
  restart();
  start_csi_driver("{nodeAllocatableUpdatePeriodSeconds: 1000000}", {});
  const std::string name = client::attachment_name("v1", "disk.example.com", "n1");
  create<api::storagev1::VolumeAttachment>(
      "{metadata: {name: " + name +
      "}, spec: {attacher: disk.example.com, nodeName: n1, source: {persistentVolumeName: pv}}}");
  set_status<api::storagev1::VolumeAttachment>("", name, "{attachError: {message: full, errorCode: 8}}");
  create_pod_with_claim("a");
  EXPECT_TRUE(soon([&] {
    clock->advance(Seconds(1));
    return client_.get<Pod>("default", "a").value_or({}).status.reason == "VolumeAttachmentLimitExceeded";
  }));
}

TEST_F(PluginsTest, AVolumeIsStagedOnceAndUnstagedAfterItsLastPodEvenAcrossARestart) {
  start_csi_driver("{attachRequired: false, podInfoOnMount: true}", {::csi::v1::Rpc::STAGE_UNSTAGE_VOLUME});
  create_pod_with_claim("a");
  create_pod_with_claim("b");
  ASSERT_TRUE(runs("a") && runs("b"));
  EXPECT_EQ(plugin_.calls("NodeStageVolume"), 1U);
  const auto published = plugin_.last<::csi::v1::PublishRequest>("NodePublishVolume");
  EXPECT_EQ(published.staging_target_path(),
            plugin_.last<::csi::v1::StageRequest>("NodeStageVolume").staging_target_path());
  EXPECT_EQ(published.volume_capability().mount().mount_flags(0), "noatime");
  EXPECT_EQ(config_of(published.volume_context().at("csi.storage.k8s.io/pod.name")).mounts.at(0).host_path,
            published.target_path());
  ASSERT_TRUE(deletes("a"));
  EXPECT_EQ(plugin_.calls("NodeUnstageVolume"), 0U);
  kubelet_.reset();
  ASSERT_TRUE(client_.remove<Pod>("default", "b").ok());
  restart();
  ASSERT_TRUE(soon([&] { return !client_.get<Pod>("default", "b").ok(); }));
  EXPECT_EQ(plugin_.calls("NodeUnpublishVolume"), 2U);
  EXPECT_EQ(plugin_.calls("NodeUnstageVolume"), 1U);
}

TEST_F(PluginsTest, PodsThatWaitForADriverKeepNoOtherPodFromStarting) {
  plugin_.hang("NodeStageVolume");
  start_csi_driver("{attachRequired: false}", {::csi::v1::Rpc::STAGE_UNSTAGE_VOLUME});
  create_pod_with_claim("first");
  EXPECT_TRUE(soon([&] { return plugin_.calls("NodeStageVolume") == 1; }));
  for (int i = 0; i < 260; ++i) create_pod_with_claim(fmt::format("waiting-{}", i));
  create_pod("new", "", "");
  EXPECT_TRUE(runs("new"));
  plugin_.stop();
}

TEST_F(PluginsTest, AVolumeForOnePodWaitsForTheFirstPodsEnd) {
  start_csi_driver("{attachRequired: false}", {});
  ASSERT_TRUE(client_
                  .patch<api::corev1::PersistentVolume>("", "pv", client::PatchType::kMerge,
                                                        R"({"spec": {"accessModes": ["ReadWriteOncePod"]}})")
                  .ok());
  create_pod_with_claim("a");
  ASSERT_TRUE(runs("a"));
  create_pod_with_claim("b");
  EXPECT_TRUE(reports("already in use by another pod"));
  EXPECT_EQ(plugin_.calls("NodePublishVolume"), 1U);
  EXPECT_TRUE(deletes("a") && runs("b"));
}

TEST_F(PluginsTest, AVolumeIsInUseFromBeforeItsMountUntilItsUnmount) {
  start_csi_driver("{}", {});
  create_pod_with_claim("a");
  ASSERT_TRUE(soon([&] {
    return node().status.volumes_in_use == std::vector<std::string>{"kubernetes.io/csi/disk.example.com^v1"};
  }));
  EXPECT_EQ(plugin_.calls("NodePublishVolume"), 0U);
  attach_volume();
  ASSERT_TRUE(runs("a"));
  EXPECT_EQ(plugin_.last<::csi::v1::PublishRequest>("NodePublishVolume").publish_context().at("lun"), "3");

  plugin_.stop();
  ASSERT_TRUE(client_.remove<Pod>("default", "a").ok());
  EXPECT_TRUE(reports("UnmountVolume failed"));
  EXPECT_EQ(node().status.volumes_in_use.size(), 1U);
  plugin_.start();
  EXPECT_TRUE(soon([&] { return node().status.volumes_in_use.empty() && !client_.get<Pod>("default", "a").ok(); }));
}

TEST_F(PluginsTest, AVolumeThatHasGrownIsExpandedOnTheNode) {
  start_csi_driver("{attachRequired: false}", {::csi::v1::Rpc::EXPAND_VOLUME});
  create_pod_with_claim("a");
  ASSERT_TRUE(runs("a"));
  EXPECT_EQ(plugin_.last<::csi::v1::ExpandRequest>("NodeExpandVolume").capacity_range().required_bytes(),
            int64_t{2} << 30);
  EXPECT_EQ(
      client_.get<api::corev1::PersistentVolumeClaim>("default", "data")->status.capacity.get("storage").to_string(),
      "2Gi");
}

TEST_F(PluginsTest, SizeThatTheDriverRejectsMakesTheExpansionInfeasible) {
  using Claim = api::corev1::PersistentVolumeClaim;
  plugin_.refuse("NodeExpandVolume", grpc::StatusCode::OUT_OF_RANGE);
  start_csi_driver("{attachRequired: false}", {::csi::v1::Rpc::EXPAND_VOLUME});
  set_status<Claim>("default", "data", "{allocatedResourceStatuses: {storage: NodeResizePending}}");
  create_pod_with_claim("a");
  ASSERT_TRUE(runs("a"));
  const auto status = client_.get<Claim>("default", "data")->status;
  EXPECT_EQ(status.allocated_resource_statuses.get("storage"), "NodeResizeInfeasible");
  EXPECT_TRUE(api::is_condition_true(status.conditions, "NodeResizeError"));
}

TEST_F(PluginsTest, VolumeThatTheDriverRefusedToStageIsNotUnstaged) {
  plugin_.refuse("NodeStageVolume", grpc::StatusCode::INVALID_ARGUMENT);
  start_csi_driver("{attachRequired: false}", {::csi::v1::Rpc::STAGE_UNSTAGE_VOLUME});
  create_pod_with_claim("a");
  ASSERT_TRUE(reports("refused by the test"));
  ASSERT_TRUE(deletes("a"));
  EXPECT_EQ(plugin_.calls("NodeUnstageVolume"), 0U);
}

TEST_F(PluginsTest, PodEndsAlthoughUnstagingFailsAndTheNextPodStagesAgain) {
  plugin_.refuse("NodeUnstageVolume", grpc::StatusCode::DEADLINE_EXCEEDED);
  start_csi_driver("{attachRequired: false}", {::csi::v1::Rpc::STAGE_UNSTAGE_VOLUME});
  create_pod_with_claim("a");
  ASSERT_TRUE(runs("a") && deletes("a"));
  create_pod_with_claim("b");
  ASSERT_TRUE(runs("b"));
  EXPECT_EQ(plugin_.calls("NodeStageVolume"), 2U);
  plugin_.refuse("NodeUnstageVolume", grpc::StatusCode::OK);
  ASSERT_TRUE(deletes("b"));
  EXPECT_THAT(linux::list_dir(root_.path() + "/csi-abandoned"), testing::IsEmpty());
}

TEST_F(PluginsTest, VolumeStaysInUseAcrossARestartUntilUnstagingSucceeds) {
  plugin_.refuse("NodeUnstageVolume", grpc::StatusCode::INTERNAL);
  start_csi_driver("{}", {::csi::v1::Rpc::STAGE_UNSTAGE_VOLUME});
  attach_volume();
  create_pod_with_claim("a");
  ASSERT_TRUE(runs("a") && deletes("a"));
  restart();
  EXPECT_EQ(node().status.volumes_in_use.size(), 1U);
  const size_t refused = plugin_.calls("NodeUnstageVolume");
  plugin_.refuse("NodeUnstageVolume", grpc::StatusCode::OK);
  EXPECT_TRUE(soon([&] { return node().status.volumes_in_use.empty(); }));
  EXPECT_EQ(plugin_.calls("NodeUnstageVolume"), refused + 1);
}

TEST_F(PluginsTest, InlineVolumesNeedTheDriversConsent) {
  start_csi_driver("{}", {});
  create_pod("a", "volumes: [{name: v, csi: {driver: disk.example.com}}]", "volumeMounts: [{name: v, mountPath: /v}]");
  EXPECT_TRUE(reports("not supported by driver disk.example.com"));
  EXPECT_EQ(plugin_.calls("NodePublishVolume"), 0U);
}

TEST_F(PluginsTest, DevicesAreCountedAllocatedOnceAndRemembered) {
  v1beta1::DeviceList list;
  for (const char* health : {"Healthy", "Unhealthy"}) {
    v1beta1::Device* device = list.add_devices();
    device->set_id(std::string(health) + "-gpu");
    device->set_health(health);
  }
  v1beta1::AllocateResponse allocation;
  (*allocation.add_containers()->mutable_envs())["GPU"] = "0";
  const auto start_plugin = [&] {
    auto plugin = std::make_unique<ScriptedPlugin>(root_.path() + "/device-plugins/gpu.sock");
    plugin->answer("ListAndWatch", list);
    plugin->answer("Allocate", allocation);
    plugin->start();
    v1beta1::RegisterRequest request;
    request.set_version("v1beta1");
    request.set_endpoint("gpu.sock");
    request.set_resource_name("example.com/gpu");
    v1beta1::Empty empty;
    const auto kubelet =
        v1beta1::Registration::NewStub(cri::local_channel("unix://" + root_.path() + "/device-plugins/kubelet.sock"));
    EXPECT_TRUE(cri::call_within(std::chrono::seconds(20), [&](auto* context) {
                  return kubelet->Register(context, request, &empty);
                }).ok());
    return plugin;
  };
  const auto offers = [&](int64_t count) {
    return soon([&] { return node().status.allocatable.get("example.com/gpu").value() == count; });
  };
  auto plugin = start_plugin();
  ASSERT_TRUE(offers(1));
  EXPECT_EQ(node().status.capacity.get("example.com/gpu").value(), 2);
  create_pod("a", "", "resources: {limits: {example.com/gpu: 1}}");
  ASSERT_TRUE(runs("a"));
  EXPECT_EQ(plugin->last<v1beta1::DeviceIdLists>("Allocate").containers(0).ids(0), "Healthy-gpu");

  plugin.reset();
  EXPECT_TRUE(offers(0));
  // A new generation shows that the status is from after the plugin's end.
  const auto status = [&] { return client_.get<Pod>("default", "a")->status; };
  const auto health = [&] {
    return status().container_statuses.at(0).allocated_resources_status.at(0).resources.at(0).health;
  };
  ASSERT_TRUE(
      client_.patch<Pod>("default", "a", client::PatchType::kMerge, R"({"spec":{"activeDeadlineSeconds":9999}})").ok());
  ASSERT_TRUE(soon([&] { return status().observed_generation == 2; }));
  EXPECT_EQ(health(), "Healthy");
  restart();
  plugin = start_plugin();
  const std::string first = runtime_->container_id("a");
  runtime_->exit(first, 1);
  ASSERT_TRUE(soon([&] { return runtime_->container_id("a") != first; }));
  EXPECT_EQ(config_of("a").envs.at(0).name, "GPU");
  EXPECT_EQ(plugin->calls("Allocate"), 0U);
  EXPECT_EQ(pod_resources().pods(0).containers(0).devices(0).ids(0), "Healthy-gpu");

  plugin.reset();
  list.mutable_devices(0)->set_health("Unhealthy");
  plugin = start_plugin();
  EXPECT_TRUE(soon([&] { return health() == "Unhealthy"; }));
}

TEST_F(PluginsTest, PodIsReadyAgainAfterTheNodeControllerMarkedItNotReady) {
  create_pod("a", "restartPolicy: Always", "tty: false");
  const auto is_ready = [&] {
    const Pod pod = client_.get<Pod>("default", "a").value();
    const auto* ready = api::find_condition(pod.status.conditions, "Ready");
    return ready != nullptr && ready->status == "True";
  };
  ASSERT_TRUE(soon(is_ready));
  set_status<Pod>("default", "a", "{conditions: [{type: Ready, status: 'False'}]}");
  EXPECT_TRUE(soon(is_ready));
}

TEST(DriverHealthTest, ADeviceKeepsItsReportUntilThatExpires) {
  const auto report_of = [](const char* name, const std::string& message) {
    dra::HealthReport report;
    dra::DeviceHealth* device = report.add_devices();
    device->mutable_device()->set_pool_name("p");
    device->mutable_device()->set_device_name(name);
    device->set_health(2);
    device->set_message(message);
    return report;
  };
  const test::TempFolder folder;
  ScriptedPlugin driver(folder.path() + "/dra.sock");
  driver.answer("NodeWatchResources", report_of("first", ""));
  driver.follow_with("NodeWatchResources", report_of("second", std::string(1020, 'x') + "€€"));
  driver.start();
  const auto clock = std::make_shared<test::VirtualClock>();
  const DriverHealth health(folder.path() + "/dra.sock", clock, [] {});
  ASSERT_TRUE(test::Eventually{}([&] { return health.of("p", "second").health == "Unhealthy"; }));
  EXPECT_EQ(health.of("p", "second").message, std::string(1020, 'x') + "...");
  EXPECT_EQ(health.of("p", "first").health, "Unhealthy");
  clock->advance(Seconds(30));
  EXPECT_EQ(health.of("p", "first").health, "Unknown");
}

class SilentPluginTest : public testing::Test {
 protected:
  SilentPluginTest() {
    report("before");
    plugin_.start();
  }
  /// What new streams get, as a device plugin's and as a DRA driver's.
  void report(const std::string& name) {
    v1beta1::DeviceList list;
    list.add_devices()->set_id(name);
    list.mutable_devices(0)->set_health("Healthy");
    plugin_.answer("ListAndWatch", list);
    dra::HealthReport health;
    health.add_devices()->mutable_device()->set_device_name(name);
    health.mutable_devices(0)->set_health(1);
    plugin_.follow_with("NodeWatchResources", health);
  }

  static constexpr cri::Liveness kQuick{std::chrono::milliseconds(50), std::chrono::seconds(2)};
  const test::TempFolder folder_;
  const std::string socket_ = folder_.path() + "/proxy.sock";
  ScriptedPlugin plugin_{folder_.path() + "/plugin.sock"};
  test::StallingProxy proxy_{socket_, folder_.path() + "/plugin.sock"};
};

TEST_F(SilentPluginTest, RefusedProbesCountAsAnswers) {
  plugin_.refuse("Probe", grpc::StatusCode::UNIMPLEMENTED);
  grpc::ClientContext stream;
  const cri::StreamProbe probe(cri::local_channel("unix://" + socket_), stream, kQuick);
  ASSERT_TRUE(test::Eventually{}([&] { return plugin_.calls("Probe") > 5; }));
  EXPECT_FALSE(probe.found_silence());
}

TEST_F(SilentPluginTest, CallsSucceedAndStreamsAreOpenedAgain) {
  constexpr test::Eventually kInTime{.limit = Seconds(60), .pause = std::chrono::milliseconds(100)};
  v1beta1::AllocateResponse allocation;
  allocation.add_containers();
  plugin_.answer("Allocate", allocation);
  DevicePlugins plugins(folder_.path(), [] {});
  ASSERT_TRUE(plugins.add({"example.com/gpu", socket_, {"v1beta1"}}).ok());
  const DriverHealth health(socket_, real_clock(), [] {});
  const auto both_know = [&](const std::string& name) {
    return plugins.devices().at("example.com/gpu").healthy.contains(name) && health.of("", name).health == "Healthy";
  };
  ASSERT_TRUE(kInTime([&] { return both_know("before"); }));
  const auto runtime = cri::grpc_runtime("unix://" + socket_);
  ASSERT_TRUE(runtime->status().ok());
  plugin_.hang("NodeUnstageVolume");
  auto unstaged = std::async(std::launch::async, [&] { return CsiDriver(socket_).unstage("volume", "/path"); });
  ASSERT_TRUE(kInTime([&] { return plugin_.calls("NodeUnstageVolume") == 1; }));
  proxy_.stall();
  report("after");
  EXPECT_TRUE(plugins.allocate("example.com/gpu", {}).ok());
  EXPECT_TRUE(runtime->status().ok()) << "the node stays Ready";
  EXPECT_TRUE(kInTime([&] { return both_know("after"); }));
  EXPECT_THAT(unstaged.get().message(), testing::HasSubstr("connection is silent"));
}

class ClaimsTest : public PluginsTest {
 protected:
  using ResourceClaim = api::resourcev1::ResourceClaim;

  ClaimsTest() {
    plugin_.introduce("DRAPlugin", "gpu.example.com", "v1.DRAPlugin");
    plugin_.start();
  }
  /// Creates the claim "gpu" and pods that use it, and allocates it after the kubelet has waited for that.
  std::string create_claim_for(const std::vector<std::string>& pods, const std::string& references = "{name: e}") {
    const auto claim = create<ResourceClaim>(
        "{metadata: {name: gpu}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: c}}]}}}", "default");
    dra::PrepareResponse prepared;
    dra::Device* device = (*prepared.mutable_claims())[claim.metadata.uid].add_devices();
    device->set_share_id("share-1");
    device->add_cdi_device_ids("example.com/gpu=0");
    plugin_.answer("NodePrepareResources", prepared);
    std::vector<std::string> consumers;
    for (const std::string& name : pods) {
      const Pod pod = create_pod(name, "resourceClaims: [{name: e, resourceClaimName: gpu}]",
                                 fmt::format("resources: {{claims: [{}]}}", references));
      consumers.push_back(fmt::format("{{resource: pods, name: {}, uid: {}}}", name, pod.metadata.uid));
    }
    EXPECT_TRUE(reports("is not allowed to use ResourceClaim gpu"));
    set_status<ResourceClaim>(
        "default", "gpu",
        fmt::format("{{allocation: {{devices: {{results: [{{request: r, driver: gpu.example.com, pool: p, device: "
                    "d}}]}}}}, reservedFor: [{}]}}",
                    fmt::join(consumers, ",")));
    return claim.metadata.uid;
  }
  void allow_unprepare(const std::string& claim_uid) {
    dra::UnprepareResponse unprepared;
    (*unprepared.mutable_claims())[claim_uid];
    plugin_.answer("NodeUnprepareResources", unprepared);
  }
};

TEST_F(ClaimsTest, DevicesAreNotReusedWhileTheDriverStillHoldsThem) {
  const std::string first = create_claim_for({"a"});
  ASSERT_TRUE(runs("a"));
  ASSERT_TRUE(client_.remove<Pod>("default", "a").ok());
  ASSERT_TRUE(reports("FailedUnprepareDynamicResources"));
  EXPECT_EQ(client_.get<Pod>("default", "a")->status.phase, "Running");

  ASSERT_TRUE(client_.remove<ResourceClaim>("default", "gpu").ok());
  create_claim_for({"b"});
  EXPECT_TRUE(reports("old ResourceClaim with same name gpu"));
  allow_unprepare(first);
  EXPECT_TRUE(runs("b"));
}

TEST_F(ClaimsTest, AResourceClaimIsPreparedUntilItsLastPodHasEnded) {
  allow_unprepare(create_claim_for({"a", "b"}));
  ASSERT_TRUE(runs("a") && runs("b"));
  EXPECT_THAT(config_of("a").cdi_devices, testing::ElementsAre("example.com/gpu=0"));
  restart();
  ASSERT_TRUE(deletes("a"));
  EXPECT_EQ(plugin_.calls("NodeUnprepareResources"), 0U);
  ASSERT_TRUE(deletes("b"));
  EXPECT_EQ(plugin_.last<dra::Request>("NodeUnprepareResources").claims(0).name(), "gpu");
}

TEST_F(ClaimsTest, MonitoringSeesEachClaimOnceWithItsShare) {
  create_claim_for({"a"}, "{name: e, request: r}, {name: e, request: s}");
  ASSERT_TRUE(runs("a"));
  restart();
  ASSERT_TRUE(soon([&] { return pod_resources().pods_size() == 1; }));
  const ::v1::Container container = pod_resources().pods(0).containers(0);
  ASSERT_EQ(container.claims_size(), 1);
  ASSERT_EQ(container.claims(0).devices_size(), 1);
  EXPECT_EQ(container.claims(0).devices(0).share_id(), "share-1");
}

TEST_F(ClaimsTest, SlicesOfADriverThatDoesNotReturnAfterARestartAreDeleted) {
  using Slice = api::resourcev1::ResourceSlice;
  ASSERT_TRUE(soon([&] { return plugin_.calls("NotifyRegistrationStatus") > 0; }));
  kubelet_.reset();
  for (const char* name : {"gpu", "removed"}) {
    create<Slice>(
        fmt::format("{{metadata: {{name: {0}}}, spec: {{driver: {0}.example.com, nodeName: n1, pool: {{name: p, "
                    "resourceSliceCount: 1}}}}}}",
                    name));
  }
  const size_t registrations = plugin_.calls("NotifyRegistrationStatus");
  const auto clock = std::make_shared<test::VirtualClock>();
  clock_ = clock;
  restart();
  ASSERT_TRUE(soon([&] { return plugin_.calls("NotifyRegistrationStatus") > registrations; }));
  EXPECT_TRUE(soon([&] {
    clock->advance(Seconds(5));
    return client_.get<Slice>("", "removed").status().is(Reason::kNotFound);
  }));
  kubelet_.reset();
  EXPECT_TRUE(client_.get<Slice>("", "gpu").ok());
}

}  // namespace
}  // namespace trireme::kubelet
