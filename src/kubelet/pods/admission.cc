#include "kubelet/pods/admission.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <vector>

#include "api/containers.h"
#include "api/node_matching.h"
#include "api/pod_resources.h"
#include "api/resource_claims.h"
#include "base/text.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/priority.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {
namespace {

namespace corev1 = api::corev1;
using corev1::Pod;

struct HostPort {
  std::string_view address;  ///< Empty: all.
  std::string_view protocol;
  int32_t port;
};

std::vector<HostPort> host_ports(const Pod& pod) {
  std::vector<HostPort> out;
  const auto add = [&](const corev1::Container& container) {
    for (const auto& port : container.ports) {
      if (port.host_port <= 0) continue;
      const bool all = port.host_ip.empty() || port.host_ip == "0.0.0.0" || port.host_ip == "::";
      // The views must not be of temporaries, which a choice between a text and a string would make.
      const std::string_view address = port.host_ip, protocol = port.protocol;
      out.push_back({all ? "" : address, protocol.empty() ? "TCP" : protocol, port.host_port});
    }
  };
  for (const auto& container : pod.spec.containers) add(container);
  // Of init containers only sidecars keep their ports.
  for (const auto& container : pod.spec.init_containers) {
    if (container.restart_policy == corev1::kContainerRestartPolicyAlways) add(container);
  }
  return out;
}

bool clash(const HostPort& a, const HostPort& b) {
  return a.port == b.port && a.protocol == b.protocol &&
         (a.address.empty() || b.address.empty() || a.address == b.address);
}

std::optional<PodFailure> lacking_resource(const Pod& pod, std::span<const std::shared_ptr<const Pod>> others,
                                           const corev1::Node& node) {
  const auto& allocatable = node.status.allocatable;
  api::ResourceList used;
  for (const auto& other : others) api::add_resources(used, api::pod_requests(other->spec));
  used.insert_or_assign(corev1::kResourcePods, Quantity::of(static_cast<int64_t>(others.size())));
  api::ResourceList requested = api::pod_requests(pod.spec);
  requested.insert_or_assign(corev1::kResourcePods, Quantity::of(1));
  for (const auto& [name, amount] : requested) {
    const auto room = allocatable.find(name);
    // What the node does not tell of is not refused: it may be about to.
    if (api::is_provided_by_claim(pod, name)) continue;
    if (amount.is_zero() || room == allocatable.end() || used.get(name) + amount <= room->second) continue;
    const auto number = [milli = name == corev1::kResourceCPU](const Quantity& quantity) {
      return milli ? quantity.milli_value() : quantity.value();
    };
    return PodFailure{"OutOf" + name,
                      fmt::format("Node didn't have enough resource: {}, requested: {}, used: {}, capacity: {}", name,
                                  number(amount), number(used.get(name)), number(room->second))};
  }
  return std::nullopt;
}

/// https://kubernetes.io/docs/tasks/administer-cluster/sysctl-cluster/#safe-and-unsafe-sysctls
constexpr std::string_view kSafeSysctls[] = {"kernel.shm_rmid_forced",
                                             "net.ipv4.ip_local_port_range",
                                             "net.ipv4.tcp_syncookies",
                                             "net.ipv4.ping_group_range",
                                             "net.ipv4.ip_unprivileged_port_start",
                                             "net.ipv4.ip_local_reserved_ports",
                                             "net.ipv4.tcp_keepalive_time",
                                             "net.ipv4.tcp_fin_timeout",
                                             "net.ipv4.tcp_keepalive_intvl",
                                             "net.ipv4.tcp_keepalive_probes",
                                             "net.ipv4.tcp_rmem",
                                             "net.ipv4.tcp_wmem"};

/// Why the pod may not set `name`; empty when it may.
std::string forbidden(const Pod& pod, const std::string& name, const std::vector<std::string>& allowed) {
  const auto matches = [&](const std::string& text) {
    const std::string pattern = sysctl_name(text);
    return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : name == pattern;
  };
  if (std::ranges::count(kSafeSysctls, name) == 0 && std::ranges::none_of(allowed, matches))
    return fmt::format("\"{}\" not allowlisted", name);
  const std::string_view space = sysctl_namespace(name);
  if (space == "Net" ? !pod.spec.host_network : !pod.spec.host_ipc) return {};
  return fmt::format("\"{}\" not allowed with host {} enabled", name, space);
}

bool wants_apparmor(const Pod& pod) {
  const auto confined = [&](const corev1::Container& container) {
    const auto profile = apparmor_profile(pod, container);
    return profile && profile->type != cri::SecurityProfile::Type::kUnconfined;
  };
  return std::ranges::any_of(pod.spec.containers, confined) || std::ranges::any_of(pod.spec.init_containers, confined);
}

std::optional<PodFailure> taken_port(const Pod& pod, std::span<const std::shared_ptr<const Pod>> others) {
  const std::vector<HostPort> wanted = host_ports(pod);
  if (wanted.empty()) return std::nullopt;
  for (const auto& other : others) {
    for (const HostPort& taken : host_ports(*other)) {
      if (std::ranges::none_of(wanted, [&](const HostPort& port) { return clash(port, taken); })) continue;
      return PodFailure::rejection(
          "NodePorts", fmt::format("Predicate NodePorts failed: node(s) didn't have free ports for the requested pod "
                                   "ports: {}/{} is used by pod {}/{}",
                                   taken.port, taken.protocol, other->metadata.namespace_, other->metadata.name));
    }
  }
  return std::nullopt;
}

std::optional<PodFailure> image_volume_refusal(const Pod& pod, const cri::RuntimeFeatures& features) {
  constexpr const char* kReason = "ImageVolumesNotSupported";
  for (const corev1::Volume& volume : pod.spec.volumes) {
    if (!volume.volume_source.image) continue;
    if (!features.image_volumes)
      return PodFailure::rejection(kReason, "an image volume needs containerd 2.1 on the node");
    const auto has_sub_path = [&](const corev1::VolumeMount& mount) {
      return mount.name == volume.name && !(mount.sub_path.empty() && mount.sub_path_expr.empty());
    };
    bool refused = false;
    api::each_container(pod.spec, [&](const auto& container) {
      refused |= !features.image_sub_paths && std::ranges::any_of(container.volume_mounts, has_sub_path);
    });
    if (refused) return PodFailure::rejection(kReason, "a subPath of an image volume needs containerd 2.2 on the node");
  }
  return std::nullopt;
}

std::vector<const corev1::SELinuxOptions*> selinux_options_of(const Pod& pod) {
  std::vector<const corev1::SELinuxOptions*> all;
  const auto add = [&](const auto& context) {
    if (context && context->se_linux_options) all.push_back(&*context->se_linux_options);
  };
  add(pod.spec.security_context);
  api::each_container(pod.spec, [&](const auto& container) { add(container.security_context); });
  return all;
}

/// Only a type of the pod's own counts. Manifests for all platforms name a level or one of the standard types, and so
/// do upstream's conformance tests.
std::optional<PodFailure> selinux_refusal(const Pod& pod) {
  constexpr std::string_view kUnconfinedTypes[] = {"", "spc_t", "unconfined_t", "super_t", "control_t"};
  for (const corev1::SELinuxOptions* options : selinux_options_of(pod)) {
    const std::string& type = options->type;
    if (std::ranges::count(kUnconfinedTypes, type) > 0 || type.starts_with("container_")) continue;
    return PodFailure::rejection("SELinuxNotSupported",
                                 fmt::format("Cannot enforce the SELinux type {}: SELinux is not enabled on the host, "
                                             "or containerd lacks enable_selinux = true",
                                             type));
  }
  return std::nullopt;
}

constexpr std::string_view kOperatingSystem = "linux";

std::optional<PodFailure> other_system(const Pod& pod) {
  if (pod.metadata.labels.get(corev1::kLabelOSStable, std::string(kOperatingSystem)) != kOperatingSystem) {
    return PodFailure::rejection("PodOSSelectorNodeLabelDoesNotMatch",
                                 "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label");
  }
  if (pod.spec.os && pod.spec.os->name != kOperatingSystem) {
    return PodFailure::rejection("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS");
  }
  return std::nullopt;
}

}  // namespace

std::optional<PodFailure> kernel_refusal(const Pod& pod, bool apparmor_enabled,
                                         const std::vector<std::string>& allowed_sysctls) {
  if (pod.spec.security_context) {
    for (const auto& sysctl : pod.spec.security_context->sysctls) {
      const std::string why = forbidden(pod, sysctl_name(sysctl.name), allowed_sysctls);
      if (!why.empty()) return PodFailure::rejection("SysctlForbidden", "forbidden sysctl: " + why);
    }
  }
  if (apparmor_enabled || !wants_apparmor(pod)) return std::nullopt;
  return PodFailure::rejection("AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host");
}

std::string_view sysctl_namespace(const std::string& name) {
  const std::string dotted = sysctl_name(name);
  if (dotted.starts_with("net.")) return "Net";
  for (const char* prefix : {"kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."}) {
    if (dotted.starts_with(prefix)) return "IPC";
  }
  return {};
}

std::optional<PodFailure> runtime_refusal(const Pod& pod, const cri::RuntimeFeatures& features) {
  const auto has_user_namespaces = [](const auto& handler) { return handler.second.user_namespaces; };
  if (!pod.spec.host_users.value_or(true) && std::ranges::none_of(features.handlers, has_user_namespaces)) {
    return PodFailure::rejection("UserNamespacesNotSupported",
                                 "spec.hostUsers: false needs containerd 2.0 and runc 1.2 or newer on the node");
  }
  if ((!pod.spec.resource_claims.empty() || pod.status.extended_resource_claim_status) && !features.cdi) {
    return PodFailure::rejection("ResourceClaimsNotSupported",
                                 "a ResourceClaim needs containerd 2.0 on the node, or 1.7 with enable_cdi = true");
  }
  if (auto refused = image_volume_refusal(pod, features)) return refused;
  if (auto refused = features.selinux ? std::nullopt : selinux_refusal(pod)) return refused;
  const auto& context = pod.spec.security_context;
  if (context && context->supplemental_groups_policy == corev1::kSupplementalGroupsPolicyStrict &&
      !features.supplemental_groups_policy) {
    return PodFailure::rejection("SupplementalGroupsPolicyNotSupported",
                                 "SupplementalGroupsPolicy=Strict is not supported in this node");
  }
  return std::nullopt;
}

bool has_selinux_options(const Pod& pod) {
  return std::ranges::any_of(selinux_options_of(pod), [](const corev1::SELinuxOptions* options) {
    return !(options->user + options->role + options->type + options->level).empty();
  });
}

std::optional<PodFailure> pressure_refusal(const Pod& pod, Pressure pressure) {
  if (pressure == Pressure() || is_critical(pod)) return std::nullopt;
  corev1::Taint taint;
  taint.key = "node.kubernetes.io/memory-pressure";
  taint.effect = corev1::kTaintEffectNoSchedule;
  const bool accepts_memory_pressure =
      qos_class(pod) != QosClass::kBestEffort || api::tolerates(pod.spec.tolerations, taint);
  if (pressure == Pressure{.memory = true} && accepts_memory_pressure) return std::nullopt;
  std::vector<std::string_view> conditions;
  if (pressure.memory) conditions.emplace_back("MemoryPressure");
  if (pressure.disk) conditions.emplace_back("DiskPressure");
  if (pressure.pids) conditions.emplace_back("PIDPressure");
  return PodFailure::rejection("Evicted", fmt::format("The node had condition: [{}]. ", join_texts(conditions, " ")));
}

std::vector<std::shared_ptr<const Pod>> victims_for(const Pod& pod, std::vector<std::shared_ptr<const Pod>> others,
                                                    const corev1::Node& node) {
  const auto is_safe = [&](const auto& other) {
    return is_critical(*other) && priority_of(*other) >= priority_of(pod);
  };
  const auto first_candidate = std::stable_partition(others.begin(), others.end(), is_safe);
  std::vector<std::shared_ptr<const Pod>> staying(others.begin(), first_candidate), victims;
  if (lacking_resource(pod, staying, node)) return {};
  // Each candidate stays if there is still room; those of the best class and with the largest requests are asked first.
  const auto order = [](const auto& other) {
    return std::tuple(qos_class(*other), -pod_request(*other, "memory"), -pod_request(*other, "cpu"));
  };
  std::ranges::stable_sort(first_candidate, others.end(), {}, order);
  for (auto candidate = first_candidate; candidate != others.end(); ++candidate) {
    staying.push_back(*candidate);
    if (!lacking_resource(pod, staying, node)) continue;
    staying.pop_back();
    victims.push_back(*candidate);
  }
  return victims;
}

std::optional<PodFailure> resize_refusal(const Pod& pod, std::span<const std::shared_ptr<const Pod>> others,
                                         const corev1::Node& node) {
  if (auto lacking = lacking_resource(pod, {}, node))
    return PodFailure{std::string(corev1::kPodReasonInfeasible), std::move(lacking->message)};
  if (auto lacking = lacking_resource(pod, others, node))
    return PodFailure{std::string(corev1::kPodReasonDeferred), std::move(lacking->message)};
  return std::nullopt;
}

bool awaits_admission(const Pod& pod) {
  const auto& status = pod.status;
  return !pod.metadata.deletion_timestamp && !status.start_time && status.container_statuses.empty() &&
         (status.phase.empty() || status.phase == corev1::kPodPending);
}

std::optional<PodFailure> refusal(const Pod& pod, std::span<const std::shared_ptr<const Pod>> others,
                                  const corev1::Node* node) {
  if (node != nullptr) {
    if (auto lacking = lacking_resource(pod, others, *node))
      return PodFailure::rejection(lacking->reason, lacking->message);
    if (!api::matches_required_node_affinity(pod.spec, *node)) {
      return PodFailure::rejection("NodeAffinity",
                                   "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector");
    }
    for (const corev1::Taint& taint : node->spec.taints) {
      if (taint.effect != corev1::kTaintEffectNoExecute || api::tolerates(pod.spec.tolerations, taint)) continue;
      return PodFailure::rejection("TaintToleration",
                                   "Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate");
    }
  }
  if (auto taken = taken_port(pod, others)) return taken;
  return other_system(pod);
}

}  // namespace trireme::kubelet
