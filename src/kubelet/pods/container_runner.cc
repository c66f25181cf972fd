#include "kubelet/pods/container_runner.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "api/types/nodev1.h"
#include "base/cut_off.h"
#include "base/log.h"
#include "base/stop_delay.h"
#include "base/text.h"
#include "kubelet/cri/labels.h"
#include "kubelet/cri/unanswered.h"
#include "kubelet/pods/user_namespaces.h"
#include "kubelet/probes/handlers.h"
#include "kubelet/resources/allocator.h"
#include "kubelet/resources/resource_claims.h"
#include "kubelet/spec/resources.h"
#include "kubelet/volumes/mount_points.h"
#include "linux/file.h"
#include "linux/selinux.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::Pod;

constexpr Seconds kMinimumStopGrace{2};  // Even after a preStop hook has taken all.
constexpr int64_t kDefaultGrace = 30;
constexpr Seconds kMaxStopDelayForStart{30};
constexpr Seconds kTooLargeRetry{300};
/// The servers that systemd-resolved asks: /etc/resolv.conf names only itself.
constexpr const char* kResolvedServers = "/run/systemd/resolve/resolv.conf";

std::string hook_detail(const api::corev1::LifecycleHandler& handler) {
  return handler.exec ? fmt::format("Exec lifecycle hook ({})", join_texts(handler.exec->command, " "))
                      : std::string("HTTP lifecycle hook");
}

/// The file that holds the container's id from before its start until its postStart hook has ended.
std::string post_start_marker(const NodeServices& node, const Pod& pod, const Container& container) {
  return fmt::format("{}/pods/{}/post-start.{}", node.options.root_dir, pod.metadata.uid, container.name);
}

/// Tools look for logs under /var/log/containers by these names.
void link_log(const NodeServices& node, const StartRequest& request, const std::string& container_id,
              const std::string& log_path) {
  if (node.options.container_logs_dir.empty()) return;
  if (!linux::make_dirs(node.options.container_logs_dir).ok()) return;
  std::string link = fmt::format("{}/{}_{}_{}-{}.log", node.options.container_logs_dir, request.pod.metadata.name,
                                 request.pod.metadata.namespace_, request.container.name, container_id);
  [[maybe_unused]] int ignored = ::symlink(log_path.c_str(), link.c_str());
}

/// The container whose processes an ephemeral one is to see; empty when it names none.
Result<std::string> target_id(const StartRequest& request) {
  for (const auto& ephemeral : request.pod.spec.ephemeral_containers) {
    const std::string& target = ephemeral.target_container_name;
    if (ephemeral.ephemeral_container_common.name != request.container.name || target.empty()) continue;
    const cri::ContainerStatus* found = request.runtime.latest(target);
    if (found == nullptr) return Status::not_found("unable to find target container " + target);
    return found->id;
  }
  return std::string();
}

StartFailure failure(std::string reason, std::string message, Duration retry = Seconds(10)) {
  return {{std::move(reason), std::move(message)}, retry};
}

/// Block volumes, what device plugins and DRA drivers have prepared, and the container's own CPUs.
Status add_devices(const NodeServices& node, const StartRequest& request, cri::ContainerConfig& config) {
  const std::string& uid = request.pod.metadata.uid;
  TRY_ASSIGN(config.devices, container_devices(request.container, request.volumes));
  if (node.allocator != nullptr) TRY(node.allocator->prepare(uid, config));
  if (node.claims == nullptr) return {};
  for (const PreparedClaim& claim : node.claims->of(request.pod, request.container)) {
    for (const auto& device : claim.devices)
      config.cdi_devices.insert(config.cdi_devices.end(), device.cdi_ids.begin(), device.cdi_ids.end());
  }
  return {};
}

}  // namespace

cri::DnsConfig read_host_dns(const std::string& file, const std::string& behind) {
  const auto text = linux::read_file(file);
  if (!text.ok()) return {};
  cri::DnsConfig dns = parse_resolv_conf(*text);
  if (!behind.empty() && only_on_loopback(dns)) {
    if (const auto servers = linux::read_file(behind); servers.ok()) return parse_resolv_conf(*servers);
  }
  return dns;
}

Status stop_sandbox(const NodeServices& node, const cri::Sandbox& sandbox) {
  Status status = node.runtime->stop_sandbox(sandbox.id);
  const bool has_host_ports = sandbox.annotations.contains(std::string(labels::kHostPorts));
  // The node repeats a failed attempt by itself.
  if (has_host_ports && node.network.sync_host_ports && !cri::is_unanswered(status))
    static_cast<void>(node.network.sync_host_ports());
  return status;
}

Result<std::string> process_folder_of(const NodeServices& node, const Pod& pod) {
  if (!node.cgroups) return Status::not_found("the pod has no control group on its node");
  const std::vector<pid_t> processes = node.cgroups->processes(pod_cgroup(node.options.cgroup_root, pod));
  if (processes.empty()) return Status::not_found("the pod has no process");
  return fmt::format("/proc/{}", processes.front());
}

NodeContext node_context(const NodeServices& node, const Pod& pod) {
  NodeContext context = node.node;
  // Read for each pod: what a network manager writes later counts for the pods after.
  if (node.options.resolv_conf.empty()) {
    context.host_dns = {{"127.0.0.1"}, {"."}, {}};
  } else {
    const bool may_differ = !host_network(pod) && node.options.resolv_conf == kDefaultResolvConf;
    context.host_dns = read_host_dns(node.options.resolv_conf, may_differ ? kResolvedServers : "");
  }
  if (node.cgroups) context.cgroup_parent = node.cgroups->folder_of(pod_cgroup(node.options.cgroup_root, pod));
  if (node.user_namespaces != nullptr) context.users = node.user_namespaces->find(pod.metadata.uid);
  return context;
}

DownwardContext downward_context(const NodeServices& node, const Pod& pod, const std::vector<std::string>& pod_ips) {
  DownwardContext context = node.downward;
  if (const auto& resources = pod.spec.resources) {  // A container without a limit has the pod's.
    if (resources->limits.contains("cpu")) context.allocatable_milli_cpu = resources->limits.get("cpu").milli_value();
    if (resources->limits.contains("memory")) context.allocatable_memory = resources->limits.get("memory").value();
  }
  context.host_ips = node.host_ips.get();
  context.pod_ips = host_network(pod) ? context.host_ips : pod_ips;
  return context;
}

Result<std::string> runtime_handler(const NodeServices& node, const Pod& pod) {
  const auto& name = pod.spec.runtime_class_name;
  if (!name || name->empty() || node.client == nullptr) return std::string();
  TRY_ASSIGN(const auto found, node.client->get<api::nodev1::RuntimeClass>("", *name));
  return found.handler;
}

void remove_log_links(const KubeletOptions& options, const std::vector<std::string>& container_ids) {
  if (options.container_logs_dir.empty() || container_ids.empty()) return;
  for (const std::string& name : linux::list_dir(options.container_logs_dir)) {
    const bool own = std::ranges::any_of(
        container_ids, [&](const std::string& id) { return name.ends_with(fmt::format("-{}.log", id)); });
    if (own) (void)::unlink((options.container_logs_dir + "/" + name).c_str());
  }
}

void remove_leftover_logs(const KubeletOptions& options, const std::function<bool(const std::string&)>& is_left_over) {
  for (const std::string& name : linux::list_dir(options.pod_logs_dir)) {
    if (std::ranges::count(name, '_') == 2 && is_left_over(name.substr(name.rfind('_') + 1)))
      (void)linux::remove_tree(options.pod_logs_dir + "/" + name);
  }
  if (options.container_logs_dir.empty()) return;
  for (const std::string& name : linux::list_dir(options.container_logs_dir)) {
    const std::string link = options.container_logs_dir + "/" + name;
    std::error_code error;
    // The folder counts, because the file itself is absent for a moment of each rotation.
    const std::string folder = std::filesystem::read_symlink(link, error).parent_path();
    if (!error && folder.starts_with(options.pod_logs_dir) && !linux::exists(folder)) (void)::unlink(link.c_str());
  }
}

std::string address_of(const NodeServices& node, const Pod& pod, const std::vector<std::string>& pod_ips) {
  if (!host_network(pod)) return pod_ips.empty() ? std::string() : pod_ips[0];
  const std::vector<std::string> addresses = node.host_ips.get();
  return addresses.empty() ? "127.0.0.1" : addresses[0];
}

std::vector<api::corev1::Secret> pull_secrets(NodeServices& node, const Pod& pod) {
  std::vector<api::corev1::Secret> secrets;
  std::set<std::string_view> seen = {""};  // Charts render an unset secret with an empty name.
  for (const auto& reference : pod.spec.image_pull_secrets) {
    if (!seen.insert(reference.name).second) continue;
    auto secret = node.objects.secret(pod.metadata.uid, pod.metadata.namespace_, reference.name);
    if (secret.ok()) {
      secrets.push_back(**secret);
    } else {
      node.events->warning(client::reference_to(pod), "FailedToRetrieveImagePullSecret",
                           fmt::format("Unable to retrieve some image pull secrets ({}); attempting to pull the image "
                                       "may not succeed.",
                                       reference.name));
    }
  }
  return secrets;
}

std::optional<StartFailure> start_container(NodeServices& node, const StartRequest& request) {
  const Pod& pod = request.pod;
  const Container& container = request.container;
  auto reference = container_reference(pod, container);
  auto config_error = [&](const Status& status) {
    node.events->warning(reference, "Failed", "Error: " + status.message());
    // The same input would be too large again. A change of a config map or secret wakes the pod's worker earlier.
    const bool too_large = status.is(Reason::kRequestEntityTooLarge);
    return failure("CreateContainerConfigError", status.message(), too_large ? kTooLargeRetry : Seconds(10));
  };

  EnvironmentSources sources;
  sources.config_map = [&](std::string_view name) {
    return node.objects.config_map(pod.metadata.uid, pod.metadata.namespace_, std::string(name));
  };
  sources.secret = [&](std::string_view name) {
    return node.objects.secret(pod.metadata.uid, pod.metadata.namespace_, std::string(name));
  };
  sources.file = [&](const std::string& volume, const std::string& path) -> Result<std::string> {
    const auto folder = request.volumes.paths.find(volume);
    if (folder == request.volumes.paths.end())
      return Status::bad_request(fmt::format("volume \"{}\" is not mounted", volume));
    return read_volume_file(folder->second, path, node.options.max_environment_size);
  };
  std::map<std::string, std::string> service_variables;
  if (node.services != nullptr) {
    const std::string& ns = pod.metadata.namespace_;
    auto services = node.services->list(ns);
    // Last, so that service_environment leaves it out if the namespace has a service of that name.
    if (auto master = node.services->get("default", "kubernetes"); master && ns != "default") {
      services.push_back(std::move(master));
    }
    service_variables = service_environment(services, ns, pod.spec.enable_service_links.value_or(true));
  }
  auto environment = make_environment(pod, container, service_variables, downward_context(node, pod, request.pod_ips),
                                      remembering(std::move(sources)), node.options.max_environment_size);
  if (!environment.ok()) return config_error(environment.status());
  auto mounts = node.volumes.container_mounts(pod, container, request.attempt, request.volumes, *environment,
                                              request.features.recursive_read_only_mounts);
  if (!mounts.ok()) return config_error(mounts.status());
  // The reference policy lets the runtime set a level only on files of this type. The runtime reports a failure.
  for (const cri::Mount& mount : *mounts) {
    if (node.features.selinux && mount.selinux_relabel)
      static_cast<void>(linux::label_tree(mount.host_path, linux::kContainerFileType));
  }

  auto target = target_id(request);
  if (!target.ok()) return config_error(target.status());

  ContainerInputs inputs{pod,
                         container,
                         request.attempt,
                         request.sandbox_id,
                         request.image.image,
                         request.image.ref,
                         std::move(*environment),
                         std::move(*mounts),
                         request.volumes.groups,
                         std::move(*target)};
  auto config = make_container_config(inputs, node_context(node, pod));
  if (!config.ok()) return config_error(config.status());
  if (request.round > 0) config->annotations[std::string(labels::kRestartRound)] = std::to_string(request.round);
  if (Status status = add_devices(node, request, *config); !status.ok()) return config_error(status);
  std::string log_path = request.sandbox.log_directory + "/" + config->log_path;
  if (Status status = linux::make_dirs(log_path.substr(0, log_path.find_last_of('/'))); !status.ok()) {
    return config_error(status);
  }

  // containerd fails a container whose start is cancelled. So a stop waits for starts under way, and begins no other.
  std::optional<StopDelay> stop_delay(std::in_place, kMaxStopDelayForStart);
  if (stop_delay->is_late()) return failure("ContainerCreating", "");
  auto id = node.runtime->create_container(request.sandbox_id, *config, request.sandbox);
  if (!id.ok()) {
    node.events->warning(reference, "Failed", "Error: " + id.status().message());
    return failure("CreateContainerError", id.status().message());
  }
  node.events->normal(reference, "Created", "Container created");
  const bool has_hook = container.lifecycle && container.lifecycle->post_start;
  if (has_hook) {
    if (const Status noted = linux::write_file(post_start_marker(node, pod, container), *id); !noted.ok())
      log::warning("A restart would not repeat an interrupted postStart hook", {{"error", noted}});
  }
  if (Status status = node.runtime->start_container(*id); !status.ok()) {
    node.events->warning(reference, "Failed", "Error: " + status.message());
    return failure("RunContainerError", status.message());
  }
  stop_delay.reset();
  node.events->normal(reference, "Started", "Container started");
  link_log(node, request, *id, log_path);
  return has_hook ? run_post_start(node, pod, container, *id, request.pod_ips, request.ending) : std::nullopt;
}

bool is_post_start_unfinished(const NodeServices& node, const Pod& pod, const Container& container,
                              const std::string& container_id) {
  return container.lifecycle && container.lifecycle->post_start &&
         linux::read_file(post_start_marker(node, pod, container)).value_or("") == container_id;
}

std::optional<StartFailure> run_post_start(NodeServices& node, const Pod& pod, const Container& container,
                                           const std::string& container_id, const std::vector<std::string>& pod_ips,
                                           const std::stop_token& ending) {
  const api::corev1::LifecycleHandler& hook = *container.lifecycle->post_start;
  const HandlerOutcome outcome = run_hook(*node.runtime, *node.clock, hook, container, container_id,
                                          address_of(node, pod, pod_ips), Seconds(0), ending);
  // After an interruption the container ends with its pod, or the next kubelet repeats the hook.
  if ((ending.stop_requested() || is_cut_off()) && (!outcome.success || hook.sleep)) return std::nullopt;
  (void)linux::remove_tree(post_start_marker(node, pod, container));
  if (outcome.success) return std::nullopt;
  node.events->warning(container_reference(pod, container), "FailedPostStartHook", "PostStartHook failed");
  (void)kill_container(node, pod, &container, container_id, grace_of(pod), "FailedPostStartHook", pod_ips, ending);
  return failure("PostStartHookError", fmt::format("{} for Container \"{}\" in Pod \"{}_{}({})\" failed - error: {}",
                                                   hook_detail(hook), container.name, pod.metadata.name,
                                                   pod.metadata.namespace_, pod.metadata.uid, outcome.output));
}

Seconds grace_of(const Pod& pod) {
  return Seconds(pod.metadata.deletion_grace_period_seconds.value_or(
      pod.spec.termination_grace_period_seconds.value_or(kDefaultGrace)));
}

Status release_pod(NodeServices& node, const std::string& pod_uid) {
  if (node.claims != nullptr) TRY(node.claims->unprepare(pod_uid));
  const Duration began = node.clock->monotonic();
  const Status unmounted = node.volumes.tear_down(pod_uid);
  node.metrics->storage_calls.observe({"volume_unmount", unmounted.ok() ? "success" : "fail-unknown"},
                                      node.clock->monotonic() - began);
  TRY(unmounted);
  if (node.allocator != nullptr) node.allocator->release(pod_uid);
  if (node.user_namespaces != nullptr) node.user_namespaces->release(pod_uid);
  return {};
}

void run_pre_stop(NodeServices& node, const Pod& pod, const Container& container, const std::string& container_id,
                  const StopRecord& record, const std::string& message, const std::vector<std::string>& pod_ips,
                  const std::stop_token& stop) {
  if (stop.stop_requested()) return;
  node.events->normal(container_reference(pod, container), "Killing", message);
  if (!container.lifecycle || !container.lifecycle->pre_stop || record.is_hook_finished()) return;
  const HandlerOutcome outcome =
      run_hook(*node.runtime, *node.clock, *container.lifecycle->pre_stop, container, container_id,
               address_of(node, pod, pod_ips), std::max(record.remaining(), Seconds(1)), stop, record.elapsed());
  if (stop.stop_requested() || is_cut_off()) return;
  record.finish_hook();
  if (!outcome.success)
    node.events->warning(container_reference(pod, container), "FailedPreStopHook", "PreStopHook failed");
}

Status kill_container(NodeServices& node, const Pod& pod, const Container* container, const std::string& container_id,
                      Seconds grace, const std::string& message, const std::vector<std::string>& pod_ips,
                      const std::stop_token& stop) {
  StopRecord record(node.options.root_dir, pod.metadata.uid, container_id, *node.clock);
  record.begin(grace);
  if (container != nullptr) {
    run_pre_stop(node, pod, *container, container_id, record, message, pod_ips, stop);
  } else {
    record.finish_hook();
  }
  return stop_container(node, container_id, record.remaining(), stop);
}

Status stop_container(NodeServices& node, const std::string& container_id, Seconds grace, const std::stop_token& stop) {
  // The container's hook may have been interrupted, and SIGTERM must not overtake it.
  if (stop.stop_requested()) return Status::timeout("the stop of the container was cancelled");
  const Duration deadline = node.clock->monotonic() + grace;
  Status status = node.runtime->stop_container(container_id, std::max(grace, kMinimumStopGrace), stop);
  while (cri::is_unanswered(status) && !is_cut_off() && node.clock->monotonic() < deadline &&
         node.clock->sleep_for(Seconds(1), stop)) {
    const auto left = std::chrono::ceil<Seconds>(deadline - node.clock->monotonic());
    status = node.runtime->stop_container(container_id, std::max(left, kMinimumStopGrace), stop);
  }
  if (status.ok() || status.is(Reason::kNotFound)) return {};
  if (!stop.stop_requested())
    log::warning("Could not stop container", {{"container", container_id}, {"error", status}});
  return status;
}

}  // namespace trireme::kubelet
