#include "kubelet/cri/grpc_convert.h"

#include <algorithm>

#include "api/value.h"

namespace trireme::kubelet::cri {
namespace {

template <typename WireMap>
void copy_map(const StringMap& from, WireMap* to) {
  for (const auto& [key, value] : from) (*to)[key] = value;
}

template <typename WireMap>
StringMap string_map(const WireMap& from) {
  StringMap result;
  for (const auto& [key, value] : from) result.emplace(key, value);
  return result;
}

void to_wire(const IdMapping& from, wire::IDMapping* to) {
  to->set_host_id(from.host_id);
  to->set_length(from.length);
}

void to_wire(const NamespaceOptions& from, wire::NamespaceOption* to) {
  to->set_network(static_cast<wire::NamespaceMode>(from.network));
  to->set_pid(static_cast<wire::NamespaceMode>(from.pid));
  to->set_ipc(static_cast<wire::NamespaceMode>(from.ipc));
  to->set_target_id(from.target_id);
  if (!from.users) return;
  wire::UserNamespace* users = to->mutable_userns_options();
  users->set_mode(wire::POD);
  to_wire(*from.users, users->add_uids());
  to_wire(*from.users, users->add_gids());
}

void to_wire(const SecurityProfile& from, wire::SecurityProfile* to) {
  to->set_profile_type(static_cast<wire::SecurityProfile_ProfileType>(from.type));
  to->set_localhost_ref(from.localhost_ref);
}

void to_wire(const SelinuxOptions& from, wire::SELinuxOption* to) {
  to->set_user(from.user);
  to->set_role(from.role);
  to->set_type(from.type);
  to->set_level(from.level);
}

/// The field that older runtimes read.
std::string former_apparmor(const SecurityProfile& profile) {
  if (profile.type == SecurityProfile::Type::kRuntimeDefault) return "runtime/default";
  if (profile.type == SecurityProfile::Type::kUnconfined) return "unconfined";
  return "localhost/" + profile.localhost_ref;
}

wire::Protocol protocol(const std::string& name) {
  if (name == "UDP") return wire::UDP;
  if (name == "SCTP") return wire::SCTP;
  return wire::TCP;
}

SandboxMetadata metadata_of(const wire::PodSandboxMetadata& from) {
  return {from.name(), from.uid(), from.namespace_(), from.attempt()};
}

SandboxState state_of(wire::PodSandboxState state) {
  return state == wire::SANDBOX_READY ? SandboxState::kReady : SandboxState::kNotReady;
}

ContainerState state_of(wire::ContainerState state) {
  switch (state) {
    case wire::CONTAINER_CREATED:
      return ContainerState::kCreated;
    case wire::CONTAINER_RUNNING:
      return ContainerState::kRunning;
    case wire::CONTAINER_EXITED:
      return ContainerState::kExited;
    default:
      return ContainerState::kUnknown;
  }
}

/// containerd reports a failed start as an exit. This is true if it had not yet made the task, and the cause is not the
/// container's: the caller has ended, or containerd stood still while the shim waited for it to open the log's pipes.
bool was_start_interrupted(const ContainerStatus& status) {
  const auto says = [&](std::string_view words) { return status.message.contains(words); };
  return status.reason == "StartError" && status.message.starts_with("failed to create containerd task") &&
         (says("context canceled") || (says("failed to start io pipe copy") && says("context deadline exceeded")));
}

}  // namespace

void to_wire(const Resources& from, wire::LinuxContainerResources* to) {
  to->set_cpu_period(from.cpu_period);
  to->set_cpu_quota(from.cpu_quota);
  to->set_cpu_shares(from.cpu_shares);
  to->set_memory_limit_in_bytes(from.memory_limit_bytes);
  to->set_memory_swap_limit_in_bytes(from.memory_swap_limit_bytes);
  to->set_cpuset_cpus(from.cpuset_cpus);
  to->set_cpuset_mems(from.cpuset_mems);
  to->set_oom_score_adj(from.oom_score_adj);
  for (const auto& [size, limit] : from.hugepage_limits) {
    wire::HugepageLimit* entry = to->add_hugepage_limits();
    entry->set_page_size(size);
    entry->set_limit(limit);
  }
  copy_map(from.unified, to->mutable_unified());
}

void to_wire(const SandboxConfig& from, wire::PodSandboxConfig* to) {
  wire::PodSandboxMetadata* metadata = to->mutable_metadata();
  metadata->set_name(from.metadata.name);
  metadata->set_uid(from.metadata.uid);
  metadata->set_namespace_(from.metadata.ns);
  metadata->set_attempt(from.metadata.attempt);
  to->set_hostname(from.hostname);
  to->set_log_directory(from.log_directory);
  if (from.dns) {
    for (const std::string& server : from.dns->servers) to->mutable_dns_config()->add_servers(server);
    for (const std::string& search : from.dns->searches) to->mutable_dns_config()->add_searches(search);
    for (const std::string& option : from.dns->options) to->mutable_dns_config()->add_options(option);
  }
  for (const PortMapping& port : from.ports) {
    wire::PortMapping* entry = to->add_port_mappings();
    entry->set_protocol(protocol(port.protocol));
    entry->set_container_port(port.container_port);
    entry->set_host_port(port.host_port);
    entry->set_host_ip(port.host_ip);
  }
  copy_map(from.labels, to->mutable_labels());
  copy_map(from.annotations, to->mutable_annotations());
  wire::LinuxPodSandboxConfig* linux_config = to->mutable_linux();
  linux_config->set_cgroup_parent(from.cgroup_parent);
  to_wire(from.resources, linux_config->mutable_resources());
  to_wire(from.overhead, linux_config->mutable_overhead());
  copy_map(from.sysctls, linux_config->mutable_sysctls());
  wire::LinuxSandboxSecurityContext* security = linux_config->mutable_security_context();
  to_wire(from.security.namespaces, security->mutable_namespace_options());
  if (from.security.run_as_user) security->mutable_run_as_user()->set_value(*from.security.run_as_user);
  if (from.security.run_as_group) security->mutable_run_as_group()->set_value(*from.security.run_as_group);
  for (int64_t group : from.security.supplemental_groups) security->add_supplemental_groups(group);
  if (from.security.strict_groups) security->set_supplemental_groups_policy(wire::Strict);
  security->set_privileged(from.security.privileged);
  to_wire(from.security.seccomp, security->mutable_seccomp());
  if (from.security.selinux) to_wire(*from.security.selinux, security->mutable_selinux_options());
}

void to_wire(const ContainerConfig& from, wire::ContainerConfig* to) {
  to->mutable_metadata()->set_name(from.name);
  to->mutable_metadata()->set_attempt(from.attempt);
  to->mutable_image()->set_image(from.image);
  to->mutable_image()->set_user_specified_image(from.user_specified_image);
  for (const std::string& word : from.command) to->add_command(word);
  for (const std::string& word : from.args) to->add_args(word);
  to->set_working_dir(from.working_dir);
  for (const EnvVar& variable : from.envs) {
    wire::KeyValue* entry = to->add_envs();
    entry->set_key(variable.name);
    entry->set_value(variable.value);
  }
  for (const Mount& mount : from.mounts) {
    wire::Mount* entry = to->add_mounts();
    entry->set_container_path(mount.container_path);
    entry->set_host_path(mount.host_path);
    entry->set_readonly(mount.read_only);
    entry->set_selinux_relabel(mount.selinux_relabel);
    entry->set_propagation(static_cast<wire::MountPropagation>(mount.propagation));
    entry->set_recursive_read_only(mount.recursive_read_only);
    if (!mount.image.empty()) entry->mutable_image()->set_image(mount.image);
    entry->set_image_sub_path(mount.image_sub_path);
    if (const auto& users = from.security.namespaces.users) {
      to_wire(*users, entry->add_uidmappings());
      to_wire(*users, entry->add_gidmappings());
    }
  }
  for (const std::string& name : from.cdi_devices) to->add_cdi_devices()->set_name(name);
  for (const Device& device : from.devices) {
    wire::Device* entry = to->add_devices();
    entry->set_container_path(device.container_path);
    entry->set_host_path(device.host_path);
    entry->set_permissions(device.permissions);
  }
  copy_map(from.labels, to->mutable_labels());
  copy_map(from.annotations, to->mutable_annotations());
  to->set_log_path(from.log_path);
  to->set_stdin(from.stdin_open);
  to->set_stdin_once(from.stdin_once);
  to->set_tty(from.tty);
  to_wire(from.resources, to->mutable_linux()->mutable_resources());
  wire::LinuxContainerSecurityContext* security = to->mutable_linux()->mutable_security_context();
  for (const std::string& name : from.security.add_capabilities) {
    security->mutable_capabilities()->add_add_capabilities(name);
  }
  for (const std::string& name : from.security.drop_capabilities) {
    security->mutable_capabilities()->add_drop_capabilities(name);
  }
  security->set_privileged(from.security.privileged);
  to_wire(from.security.namespaces, security->mutable_namespace_options());
  if (from.security.run_as_user) security->mutable_run_as_user()->set_value(*from.security.run_as_user);
  if (from.security.run_as_group) security->mutable_run_as_group()->set_value(*from.security.run_as_group);
  security->set_run_as_username(from.security.run_as_username);
  security->set_readonly_rootfs(from.security.read_only_rootfs);
  for (int64_t group : from.security.supplemental_groups) security->add_supplemental_groups(group);
  if (from.security.strict_groups) security->set_supplemental_groups_policy(wire::Strict);
  security->set_no_new_privs(from.security.no_new_privileges);
  for (const std::string& path : from.security.masked_paths) security->add_masked_paths(path);
  for (const std::string& path : from.security.read_only_paths) security->add_readonly_paths(path);
  to_wire(from.security.seccomp, security->mutable_seccomp());
  if (from.security.apparmor) {
    to_wire(*from.security.apparmor, security->mutable_apparmor());
    security->set_apparmor_profile(former_apparmor(*from.security.apparmor));
  }
  if (from.security.selinux) to_wire(*from.security.selinux, security->mutable_selinux_options());
}

void to_wire(const AuthConfig& from, wire::AuthConfig* to) {
  to->set_username(from.username);
  to->set_password(from.password);
  to->set_auth(from.auth);
  to->set_server_address(from.server_address);
  to->set_identity_token(from.identity_token);
  to->set_registry_token(from.registry_token);
}

Sandbox from_wire(const wire::PodSandbox& from) {
  return {from.id(),         metadata_of(from.metadata()), state_of(from.state()),
          from.created_at(), string_map(from.labels()),    string_map(from.annotations())};
}

SandboxStatus from_wire(const wire::PodSandboxStatus& from) {
  SandboxStatus result;
  result.id = from.id();
  result.metadata = metadata_of(from.metadata());
  result.state = state_of(from.state());
  result.created_at = from.created_at();
  result.labels = string_map(from.labels());
  result.annotations = string_map(from.annotations());
  result.network = static_cast<NamespaceMode>(from.linux().namespaces().options().network());
  result.runtime_handler = from.runtime_handler();
  if (!from.network().ip().empty()) result.ips.push_back(from.network().ip());
  for (const wire::PodIP& ip : from.network().additional_ips()) result.ips.push_back(ip.ip());
  return result;
}

Container from_wire(const wire::Container& from) {
  Container result;
  result.id = from.id();
  result.sandbox_id = from.pod_sandbox_id();
  result.name = from.metadata().name();
  result.attempt = from.metadata().attempt();
  result.image = from.image().image();
  result.image_ref = from.image_ref();
  result.state = state_of(from.state());
  result.created_at = from.created_at();
  result.labels = string_map(from.labels());
  result.annotations = string_map(from.annotations());
  return result;
}

ContainerStatus from_wire(const wire::ContainerStatus& from) {
  ContainerStatus result;
  result.id = from.id();
  result.name = from.metadata().name();
  result.attempt = from.metadata().attempt();
  result.image = from.image().image();
  result.image_ref = from.image_ref();
  result.state = state_of(from.state());
  result.created_at = from.created_at();
  result.labels = string_map(from.labels());
  result.annotations = string_map(from.annotations());
  result.started_at = from.started_at();
  result.finished_at = from.finished_at();
  result.exit_code = from.exit_code();
  result.reason = from.reason();
  result.message = from.message();
  result.log_path = from.log_path();
  // The program has not run, so the container may start whatever its restart policy is.
  if (was_start_interrupted(result)) result.state = ContainerState::kCreated;
  if (from.user().has_linux()) {
    const wire::LinuxContainerUser& user = from.user().linux();
    result.user = {user.uid(), user.gid(), {user.supplemental_groups().begin(), user.supplemental_groups().end()}};
  }
  return result;
}

ContainerStats from_wire(const wire::ContainerStats& from) {
  ContainerStats result;
  result.id = from.attributes().id();
  result.name = from.attributes().metadata().name();
  result.labels = string_map(from.attributes().labels());
  result.timestamp = std::max(from.cpu().timestamp(), from.memory().timestamp());
  result.cpu_usage_nanoseconds = from.cpu().usage_core_nano_seconds().value();
  result.memory_working_set_bytes = from.memory().working_set_bytes().value();
  result.memory_usage_bytes = from.memory().usage_bytes().value();
  result.memory_rss_bytes = from.memory().rss_bytes().value();
  result.writable_layer_bytes = from.writable_layer().used_bytes().value();
  result.writable_layer_inodes = from.writable_layer().inodes_used().value();
  return result;
}

std::vector<ContainerStats> from_wire(const wire::ListContainerStatsResponse& from) {
  std::vector<ContainerStats> result;
  for (const wire::ContainerStats& stats : from.stats()) {
    if (stats.has_cpu()) result.push_back(from_wire(stats));
  }
  return result;
}

RuntimeFeatures from_wire(const wire::StatusResponse& from) {
  RuntimeFeatures result;
  for (const wire::RuntimeHandler& handler : from.runtime_handlers()) {
    result.handlers[handler.name()] = {handler.features().recursive_read_only_mounts(),
                                       handler.features().user_namespaces()};
  }
  result.supplemental_groups_policy = from.features().supplemental_groups_policy();
  const auto text = from.info().find("config");
  const api::Value config = text == from.info().end() ? api::Value() : api::parse_value(text->second).value_or({});
  if (config.find("containerd") == nullptr) return result;
  const auto is_true = [](const api::Value* value) { return value != nullptr && *value == api::Value(true); };
  const std::string_view name = config.text_at({"containerd", "defaultRuntimeName"});
  result.systemd_cgroups = is_true(config.at_path({"containerd", "runtimes", name, "options", "SystemdCgroup"}));
  result.selinux = is_true(config.find("enableSelinux"));
  result.cdi = is_true(config.find("enableCDI"));
  result.sandbox_image = config.text_at({"sandboxImage"});
  return result;
}

Image from_wire(const wire::Image& from) {
  Image result;
  result.id = from.id();
  result.repo_tags.assign(from.repo_tags().begin(), from.repo_tags().end());
  result.repo_digests.assign(from.repo_digests().begin(), from.repo_digests().end());
  result.size = from.size();
  if (from.has_uid()) result.uid = from.uid().value();
  result.username = from.username();
  result.pinned = from.pinned();
  return result;
}

std::optional<std::string> ended_task(const events::Envelope& envelope) {
  events::TaskEvent event;
  if (!event.ParseFromString(envelope.event().value())) return std::nullopt;
  if (!event.id().empty() && event.id() != event.container_id()) return std::nullopt;
  return event.container_id();
}

}  // namespace trireme::kubelet::cri
