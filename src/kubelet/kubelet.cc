#include "kubelet/kubelet.h"

#include <atomic>
#include <cstdlib>
#include <mutex>
#include <thread>

#include "api/conditions.h"
#include "api/pod_phase.h"
#include "api/run_log.h"
#include "base/log.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"
#include "kubelet/config/validation.h"
#include "kubelet/csi/csi_volumes.h"
#include "kubelet/eviction/shutdown.h"
#include "kubelet/housekeeper.h"
#include "kubelet/measured_client.h"
#include "kubelet/node/node_agent.h"
#include "kubelet/node/node_cgroups.h"
#include "kubelet/node/runtime_check.h"
#include "kubelet/pods/pod_manager.h"
#include "kubelet/pods/user_namespaces.h"
#include "kubelet/resources/allocator.h"
#include "kubelet/resources/resource_claims.h"
#include "kubelet/server/kubelet_server.h"
#include "kubelet/server/pod_resources_server.h"
#include "kubelet/spec/resources.h"
#include "kubelet/static/static_pods.h"
#include "kubelet/static/trial_pod.h"
#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kBoundedPoolThreads = 256;
constexpr std::chrono::seconds kStartRetry{1};
constexpr std::chrono::milliseconds kQuickStartRetry{100};
constexpr std::chrono::seconds kMaxRuntimeSilence{15};
constexpr int kQuickStartAttempts = 20;  // A runtime that is started together with the kubelet needs a moment.

PullSettings pull_settings(const KubeletOptions& options, CredentialProviders providers, UnpackJournal* journal,
                           std::function<void()> after_pull) {
  const char* const home = std::getenv("HOME");
  return {options.serialize_image_pulls ? 1 : options.max_parallel_image_pulls,
          {options.root_dir + "/config.json", std::string(home != nullptr ? home : "/root") + "/.docker/config.json"},
          std::move(providers),
          options.registry_qps,
          options.registry_burst,
          {options.image_pull_credentials_verification_policy, options.preloaded_images_verification_allowlist,
           options.root_dir + "/pulled-images"},
          journal,
          std::move(after_pull)};
}

std::shared_ptr<cri::Runtime> measured_runtime(const std::string& endpoint, std::shared_ptr<KubeletMetrics> metrics) {
  return cri::grpc_runtime(endpoint, [metrics = std::move(metrics)](const char* operation, Duration took, bool ok) {
    metrics->runtime_calls.add({operation});
    metrics->runtime_errors.add({operation}, ok ? 0 : 1);
    metrics->runtime_durations.observe({operation}, took);
  });
}

class KubeletImpl final : public Kubelet {
 public:
  KubeletImpl(KubeletOptions options, KubeletDependencies dependencies, MachineInfo machine,
              CredentialProviders providers)
      : options_(std::move(options)),
        machine_(std::move(machine)),
        raw_client_(measured_client(dependencies.client, metrics_)),
        clock_(dependencies.clock),
        runtime_(dependencies.runtime ? dependencies.runtime
                                      : measured_runtime(options_.container_runtime_endpoint, metrics_)),
        factory_(raw_client_, clock_),
        images_(
            runtime_, clock_, &events_, options_.images_dir.empty() ? nullptr : &image_folder_,
            pull_settings(options_, std::move(providers), &unpack_journal_, [this] { node_agent_.images_changed(); })) {
    node_.broadcaster = &broadcaster_;
    node_.network = std::move(dependencies.network);
    node_.network.ready = [this] { return node_agent_.network(); };
    node_.client = &client_;
    node_.services = dependencies.services;
    decompress_ = dependencies.decompress;
    node_.cleanup_pool = &cleanup_pool_;
    metrics_->more = dependencies.more_metrics;
    node_.metrics = metrics_;
    node_.allocator = &allocator_;
    node_.claims = &resource_claims_;
    node_.user_namespaces = &user_namespaces_;
    node_.prepare_user_namespace = std::move(dependencies.prepare_user_namespace);
    fill_context();
  }

  ~KubeletImpl() override {
    // The long waits end first, because each of the later steps may have to wait for the runtime.
    manager_.request_stop();
    probes_.stop();
    starter_ = {};
    shutdown_watcher_ = {};
    if (server_) server_->stop();
    pod_resources_.reset();
    plugin_watcher_.reset();
    node_agent_.stop();
    factory_.stop();
    static_pods_.reset();
    manager_.stop();
    housekeeper_.reset();
    statuses_.stop();
    cleanup_pool_.shut_down();
    pool_.shut_down();
    status_pool_.shut_down();
    objects_.stop();  // its watches call the manager, which goes before it
  }

  Status begin() {
    if (options_.fail_swap_on && machine_.swap_bytes > 0) {
      return Status::bad_request("the machine has swap: run swapoff -a, or set failSwapOn: false");
    }
    TRY(linux::make_dirs(options_.root_dir, 0750));
    for (const char* name : {"/pods", "/plugins"}) TRY(linux::make_dirs(options_.root_dir + name, 0750));
    TRY(linux::make_dirs(options_.pod_logs_dir, 0755));
    if (!options_.container_logs_dir.empty()) TRY(linux::make_dirs(options_.container_logs_dir, 0755));
    if (Status status = linux::make_shared_mount(options_.root_dir); !status.ok()) {
      log::warning("Volumes with mountPropagation Bidirectional will not work", {{"error", status}});
    }
    if (options_.cgroups_per_qos) TRY(linux::Cgroups::detect().status().with_context("--cgroups-per-qos"));
    node_.network.recent_failures = [this, of_network = std::move(node_.network.recent_failures),
                                     since = api::Time(clock_->now()).unix_seconds()] {
      api::Value failures = of_network ? of_network() : api::Value(api::Value::Map());
      failures["runs"] = runs_.list(api::Time(clock_->now()).unix_seconds());
      failures["runsSince"] = since;
      return failures;
    };
    if (options_.enable_server) {
      TRY_ASSIGN(server_, KubeletServer::start(node_, manager_));
    }
    if (node_.services == nullptr) node_.services = &factory_.informer<api::corev1::Service>();
    client::Scope own_node, own_pods;
    own_node.field_selector = "metadata.name=" + options_.node_name;
    own_pods.field_selector = "spec.nodeName=" + options_.node_name;
    node_.own_node = &factory_.informer<api::corev1::Node>(own_node);
    auto& pods = factory_.informer<api::corev1::Pod>(own_pods);
    if (server_) {
      pods.add_handler([this](const auto& before, const auto& after) {
        runs_.observe(before.get(), after.get(), api::Time(clock_->now()).unix_seconds());
      });
    }
    events_.normal(node_reference(options_.node_name), "Starting", "Starting kubelet.");
    if (options_.protect_kernel_defaults) warn_of_kernel_settings();
    local_paths_.follow(*node_.own_node);
    node_.own_node->add_handler([this](const auto& before, const auto& after) {
      after ? on_node(before.get(), *after) : node_agent_.observe_deletion();
    });
    factory_.start();
    starter_ = named_thread("pod-starter", [this, &pods](const std::stop_token& stop) { start_pods(pods, stop); });
    return {};
  }

  const std::string& node_name() const override { return options_.node_name; }
  uint16_t port() const override { return server_ ? server_->port() : 0; }
  void stop_containers() override { stop_containers_for_shutdown(manager_, *clock_); }
  void stop_pod_workers() override { manager_.stop(); }
  bool has_pod_at(const std::string& address, uint16_t port) const override {
    const auto declares_port = [&](const api::corev1::Container& container) {
      return std::ranges::any_of(container.ports, [&](const api::corev1::ContainerPort& each) {
        return each.container_port == port && each.protocol == "TCP";
      });
    };
    return std::ranges::any_of(manager_.pods(), [&](const api::corev1::Pod& pod) {
      if (api::is_finished(pod) || std::ranges::count(pod.status.pod_ips, address, &api::corev1::PodIP::ip) == 0)
        return false;
      return !pod.spec.host_network || std::ranges::any_of(pod.spec.containers, declares_port) ||
             std::ranges::any_of(pod.spec.init_containers, declares_port);
    });
  }
  size_t pod_count() const override { return manager_.count(); }
  void set_addresses(std::vector<std::string> addresses) override {
    node_.host_ips.set(addresses);
    node_agent_.set_addresses(std::move(addresses));
  }

  Status check_runtime_answers() const override {
    if (node_agent_.runtime_silence() < kMaxRuntimeSilence) return {};
    return Status::unavailable("the container runtime does not answer at " + options_.container_runtime_endpoint);
  }

  Status check_ready() const override { return node_agent_.lasting_trouble(); }

  Status check_pressure() const override {
    const Pressure pressure = manager_.pressure();
    if (pressure == Pressure()) return {};
    const char* resource = pressure.disk ? "disk space" : pressure.memory ? "memory" : "process ids";
    return Status::unavailable(fmt::format("the node evicts and rejects pods, because it is low on {}", resource));
  }

  Status try_pod(const PodTrial& trial, const std::stop_token& stop) override {
    const Duration deadline = clock_->monotonic() + trial.timeout;
    while (!has_taken_over_ || !node_agent_.has_renewed_lease()) {
      if (clock_->monotonic() >= deadline || !clock_->sleep_for(kQuickStartRetry, stop))
        return Status::timeout("the kubelet has not listed its pods and renewed its lease");
    }
    TRY(run_trial_pod(node_, manager_, trial, deadline, stop));
    has_started_pod_ = true;
    return {};
  }

  bool shows_that_pods_start() const override {
    for (const auto& worker : manager_.workers()) {
      if (!worker->sandbox_outcome().ok()) return false;
      if (!has_started_pod_ && worker->pod_with_status().status.phase == "Running") has_started_pod_ = true;
    }
    return has_started_pod_;
  }

 private:
  NodeFacts machine_facts() const {
    return {.options = options_, .machine = machine_, .node_filesystem = filesystem_space(options_.root_dir)};
  }

  void warn_of_kernel_settings() {
    const std::vector<std::string> differences = unexpected_kernel_settings();
    if (differences.empty()) return;
    const std::string message =
        fmt::format("protectKernelDefaults: {}; set them with sysctl", join_texts(differences, "; "));
    log::warning(message);
    events_.warning(node_reference(options_.node_name), "KernelDefaultsDiffer", message);
  }

  void fill_context() {
    NodeContext& context = node_.node;
    context.host_name = machine_.host_name;
    context.cluster_domain = options_.cluster_domain;
    context.cluster_dns = options_.cluster_dns;
    context.pod_logs_dir = options_.pod_logs_dir;
    context.seccomp_root =
        options_.seccomp_profile_root.empty() ? options_.root_dir + "/seccomp" : options_.seccomp_profile_root;
    context.seccomp_default = options_.seccomp_default;
    context.max_environment_size = options_.max_environment_size;
    context.memory_capacity = machine_.memory_bytes;
    context.cpu_quota = options_.cpu_cfs_quota;
    context.cpu_period_us = options_.cpu_cfs_quota_period / std::chrono::microseconds(1);
    context.shared_swap_bytes = options_.swap_behavior == "LimitedSwap" ? machine_.swap_bytes : 0;
    for (const auto& [name, bytes] : machine_.huge_pages) context.huge_pages.push_back(name);
    for (const std::string& cpu : linux::list_dir("/sys/devices/system/cpu")) {
      std::string folder = fmt::format("/sys/devices/system/cpu/{}/thermal_throttle", cpu);
      if (linux::exists(folder)) context.thermal_folders.push_back(std::move(folder));
    }
  }

  NodeReport report() const {
    NodeReport report{.pressure = manager_.pressure(), .volumes_in_use = csi_volumes_.in_use()};
    for (const auto& [name, devices] : device_plugins_.devices())
      report.devices[name] = {devices.capacity, devices.healthy.size()};
    const std::lock_guard lock(mutex_);
    report.problem = manager_.shuts_down() ? "node is shutting down" : start_problem_;
    if (start_problem_.empty()) report.features = node_.features;
    return report;
  }

  void set_start_problem(std::string problem) {
    {
      const std::lock_guard lock(mutex_);
      start_problem_ = std::move(problem);
    }
    node_agent_.report_now();
  }

  void on_node(const api::corev1::Node* before, const api::corev1::Node& node) {
    node_agent_.observe(node);
    const auto* ready = api::find_condition(node.status.conditions, api::corev1::kNodeReady);
    const bool is_unreachable = ready != nullptr && ready->status == api::corev1::kConditionUnknown;
    if (node_.is_unreachable.exchange(is_unreachable) && !is_unreachable) {
      pool_.post([this] {
        for (const auto& worker : manager_.workers()) worker->restore_readiness();
      });
    }
    if (before == nullptr || before->metadata.uid != node.metadata.uid) {
      pool_.post([this] {
        const Status created = csi_drivers_.create_csi_node();
        if (!created.ok()) log::warning("Could not create the CSINode", {{"error", created}});
      });
    }
    if (node.spec.pod_cidrs.empty() || (before != nullptr && before->spec.pod_cidrs == node.spec.pod_cidrs)) return;
    pool_.post([this, ranges = join_texts(node.spec.pod_cidrs, ",")] { (void)runtime_->set_pod_cidr(ranges); });
  }

  Result<std::vector<std::string>> import_archive(const std::string& archive) {
    Result<std::vector<std::string>> images = std::vector<std::string>();
    unpack_journal_.protect([&] {
      images = containerd_import(options_.container_runtime_endpoint, decompress_)(archive);
      return true;  // A failed import may have unpacked some of its images.
    });
    return images;
  }

  /// Completes `node_` with what depends on the runtime. Nothing else reads those parts before this has succeeded.
  Status connect_runtime() {
    TRY_ASSIGN(RuntimeInfo runtime, check_runtime(*runtime_, options_.container_runtime_endpoint));
    if (options_.fail_cgroup_v1) {
      TRY_ASSIGN(const linux::Cgroups found, linux::Cgroups::detect());
      if (!found.v2())
        return Status::bad_request("the machine has control groups v1: boot it with v2, or set failCgroupV1: false");
    }
    TRY(unpack_journal_.recover());
    // The markers stay after a failure, so their images are still verified.
    if (const Status status = images_.recover(); !status.ok())
      log::warning("Could not record the images of unfinished pulls", {{"error", status}});
    node_.runtime_name = runtime.version.runtime_name;
    node_.features = std::move(runtime.features);
    const auto allocatable = node_allocatable(machine_facts());
    node_.downward.allocatable_milli_cpu = allocatable.get("cpu").milli_value();
    node_.downward.allocatable_memory = allocatable.get("memory").value();
    node_.downward.allocatable_ephemeral_storage = allocatable.get("ephemeral-storage").value();
    if (!options_.cgroups_per_qos) return {};
    TRY_ASSIGN(linux::Cgroups cgroups, linux::Cgroups::detect());
    if (node_.features.systemd_cgroups.value_or(options_.cgroup_driver == "systemd"))
      cgroups = cgroups.through_systemd();
    TRY(set_up_node_cgroups(cgroups, options_, node_capacity(machine_facts()))
            .with_context("cannot set up the pods' control groups"));
    node_.node.cgroup_v2 = cgroups.v2();
    node_.node.limits_swap = cgroups.limits_swap(qos_cgroup(options_.cgroup_root, QosClass::kGuaranteed));
    node_.cgroups = std::move(cgroups);
    return {};
  }

  /// A node without these still runs pods that need no plugin.
  void serve_plugins() {
    const auto warn = [](std::string_view what, const Status& status) {
      if (!status.ok()) log::warning(fmt::format("{} will not work", what), {{"error", status}});
    };
    warn("Device plugins", device_plugins_.listen());
    auto watcher = PluginWatcher::start(
        options_.root_dir + "/plugins_registry",
        {{"CSIPlugin", &csi_drivers_}, {"DRAPlugin", &resource_claims_}, {"DevicePlugin", &device_plugins_}});
    warn("CSI and DRA drivers", watcher.status());
    plugin_watcher_ = std::move(watcher).value_or(nullptr);
    auto pod_resources = serve_pod_resources(options_.root_dir + "/pod-resources/kubelet.sock", node_, manager_);
    warn("The pod-resources endpoint", pod_resources.status());
    pod_resources_ = std::move(pod_resources).value_or(nullptr);
  }

  void start_pods(client::Informer<api::corev1::Pod>& pods, const std::stop_token& stop) {
    // The first report waits a moment for the runtime, so that a restart does not make the node NotReady.
    Status connected = connect_runtime();
    for (int attempt = 1; !connected.ok() && attempt < kQuickStartAttempts; ++attempt) {
      if (!clock_->sleep_for(kQuickStartRetry, stop)) return;
      connected = connect_runtime();
    }
    const bool is_late = !connected.ok();
    if (is_late) {
      log::error("The node cannot run pods; will try again", {{"error", connected}});
      set_start_problem(connected.message());
      node_agent_.start(port());
    }
    for (; !connected.ok(); connected = connect_runtime()) {
      set_start_problem(connected.message());
      if (!clock_->sleep_for(kStartRetry, stop)) return;
    }
    housekeeper_.emplace(node_, manager_, csi_volumes_, csi_drivers_, [this] { node_agent_.report_now(); });
    if (server_) server_->open();
    set_start_problem({});
    if (!is_late) node_agent_.start(port());
    serve_plugins();
    // Before the first pod, which would ask a registry for what an archive has.
    if (!options_.images_dir.empty()) image_folder_.start();
    manager_.start();
    if (!options_.static_pod_path.empty()) static_pods_.emplace(node_, manager_);
    if (!shutdown_stages(options_).empty()) {
      shutdown_watcher_ = named_thread("shutdown", [this](const std::stop_token& inner) {
        follow_shutdowns(
            node_, manager_, [this] { node_agent_.report_now(); }, inner);
      });
    }
    if (!factory_.wait_synced(stop) || !node_.services->wait_synced(stop)) return;
    manager_.take_over(pods);
    if (static_pods_) static_pods_->mirror_to(pods);
    resource_claims_.expect_drivers();
    has_taken_over_ = true;
  }

  /// Pods may have waited for a driver or a device.
  void wake_all() {
    for (const auto& worker : manager_.workers()) worker->wake();
  }

  const KubeletOptions options_;
  const MachineInfo machine_;
  const std::shared_ptr<KubeletMetrics> metrics_ = std::make_shared<KubeletMetrics>();
  const std::shared_ptr<client::RawClient> raw_client_;
  client::Client client_{raw_client_};
  const std::shared_ptr<Clock> clock_;
  const std::shared_ptr<cri::Runtime> runtime_;
  const std::vector<std::string> addresses_ = node_addresses(options_.node_ip);
  client::EventBroadcaster broadcaster_{client_, clock_};
  client::EventRecorder events_ = broadcaster_.recorder("kubelet", options_.node_name);
  /// A task here may wait for hours, so none may queue behind another. The admitted pods bound their number: a few for
  /// each pod and each running container.
  TaskPool pool_{TaskPool::kUnlimited, "node-tasks"};
  /// These two also serve rejected and finished pods, of which a node can have any number.
  TaskPool cleanup_pool_{kBoundedPoolThreads, "node-cleanup"};
  TaskPool status_pool_{kBoundedPoolThreads, "pod-status"};
  api::RunLog runs_;
  client::InformerFactory factory_;
  NodeAgent node_agent_{options_, options_.node_name,         machine_, addresses_, client_, runtime_, clock_,
                        &events_, [this] { return report(); }};
  RuntimeObserver observer_{runtime_};
  UnpackJournal unpack_journal_{options_.root_dir + "/unpacking", machine_.boot_id, runtime_,
                                [this] { return release_containerd_leases(options_.container_runtime_endpoint); }};
  ImageFolder image_folder_{
      options_.images_dir, runtime_, [this](const std::string& archive) { return import_archive(archive); },
      [this](const std::string& image) { return unpin_containerd_image(options_.container_runtime_endpoint, image); }};
  ImageManager images_;
  ObjectSource objects_{client_, clock_, [this](const std::string& uid) { manager_.volumes_changed(uid); },
                        static_cast<size_t>(options_.max_pod_references)};
  TokenSource tokens_{client_, clock_};
  ClaimSource claims_{client_};
  LocalPaths local_paths_{
      options_.local_path_folder(), options_.root_dir + "/made-volumes", options_.node_name, client_, clock_, pool_};
  CsiDriverRegistry csi_drivers_{options_.node_name, client_, [this] { wake_all(); }};
  CsiVolumes csi_volumes_{
      options_.root_dir,
      options_.node_name,
      {client_, clock_, events_, tokens_, csi_drivers_, [this] { return node_.own_node->get("", options_.node_name); },
       [this] { node_agent_.report_now(); }}};
  VolumeManager volumes_{options_.root_dir,          objects_, tokens_, &claims_, &local_paths_, &csi_volumes_,
                         options_.max_projected_size};
  // The plugins' threads run until this is destroyed, so they reach the pods through the pool, which has shut down by
  // then.
  DevicePlugins device_plugins_{options_.root_dir + "/device-plugins", [this] {
                                  node_agent_.report_now();
                                  pool_.post([this] { wake_all(); });
                                }};
  Allocator allocator_{options_, read_topology(), device_plugins_, *runtime_};
  ResourceClaims resource_claims_{
      options_.root_dir, options_.node_name, client_, clock_, pool_, [this] { pool_.post([this] { wake_all(); }); }};
  UserNamespaces user_namespaces_{options_.root_dir, linux::read_file("/etc/subuid").value_or(""),
                                  static_cast<uint32_t>(options_.ids_per_pod)};
  ProbeResults probe_results_;
  ProbeManager probes_{runtime_, clock_,         pool_,
                       &events_, probe_results_, [this](const std::string& uid) { manager_.wake(uid); }};
  StatusManager statuses_{client_, clock_, status_pool_};
  Backoff restarts_{clock_, std::min<Duration>(std::chrono::seconds(10), options_.max_container_restart_period),
                    options_.max_container_restart_period};
  NodeServices node_{options_, clock_,   runtime_,       pool_,   &events_,  nullptr,   observer_,    images_,
                     objects_, volumes_, probe_results_, probes_, statuses_, restarts_, std::nullopt, addresses_};
  PodManager manager_{node_};
  mutable std::mutex mutex_;
  std::string start_problem_ = "container runtime status check may not have completed yet";
  std::atomic<bool> has_taken_over_ = false;
  mutable std::atomic<bool> has_started_pod_ = false;
  std::unique_ptr<KubeletServer> server_;
  Decompress decompress_ = nullptr;
  // Made by the starter:
  std::optional<Housekeeper> housekeeper_;
  std::unique_ptr<PluginWatcher> plugin_watcher_;
  std::shared_ptr<void> pod_resources_;
  std::optional<StaticPods> static_pods_;
  std::jthread shutdown_watcher_;
  std::jthread starter_;
};

}  // namespace

Result<std::unique_ptr<Kubelet>> Kubelet::start(KubeletOptions options, KubeletDependencies dependencies) {
  TRY(validate(options));
  MachineInfo machine = read_machine_info();
  if (options.node_name.empty()) options.node_name = machine.host_name;
  TRY_ASSIGN(auto providers, read_credential_providers(options.image_credential_provider_config,
                                                       options.image_credential_provider_bin_dir, dependencies.clock));
  auto kubelet = std::make_unique<KubeletImpl>(std::move(options), std::move(dependencies), std::move(machine),
                                               std::move(providers));
  TRY(kubelet->begin());
  return std::unique_ptr<Kubelet>(std::move(kubelet));
}

void protect_from_oom_killer(const KubeletOptions& options) {
  // Not permitted without CAP_SYS_RESOURCE, as in a container.
  (void)linux::write_existing("/proc/self/oom_score_adj", std::to_string(options.oom_score_adj));
}

}  // namespace trireme::kubelet
