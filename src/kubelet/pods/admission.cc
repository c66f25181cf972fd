#include "kubelet/pods/admission.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <vector>

#include "api/node_matching.h"
#include "api/pod_resources.h"
#include "kubelet/pods/container_config.h"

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

PodFailure failure(std::string reason, std::string_view message) {
  return {std::move(reason), fmt::format("Pod was rejected: {}", message)};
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

struct SafeSysctl {
  std::string_view name;
  bool of_network;  ///< Else of the IPC namespace.
};
/// https://kubernetes.io/docs/tasks/administer-cluster/sysctl-cluster/#safe-and-unsafe-sysctls
constexpr SafeSysctl kSafeSysctls[] = {{"kernel.shm_rmid_forced", false},
                                       {"net.ipv4.ip_local_port_range", true},
                                       {"net.ipv4.tcp_syncookies", true},
                                       {"net.ipv4.ping_group_range", true},
                                       {"net.ipv4.ip_unprivileged_port_start", true},
                                       {"net.ipv4.ip_local_reserved_ports", true},
                                       {"net.ipv4.tcp_keepalive_time", true},
                                       {"net.ipv4.tcp_fin_timeout", true},
                                       {"net.ipv4.tcp_keepalive_intvl", true},
                                       {"net.ipv4.tcp_keepalive_probes", true},
                                       {"net.ipv4.tcp_rmem", true},
                                       {"net.ipv4.tcp_wmem", true}};

/// Why the pod may not set `name`; empty when it may.
std::string forbidden(const Pod& pod, const std::string& name) {
  const auto safe = std::ranges::find(kSafeSysctls, name, &SafeSysctl::name);
  if (safe == std::end(kSafeSysctls)) return fmt::format("\"{}\" not allowlisted", name);
  if (safe->of_network ? !pod.spec.host_network : !pod.spec.host_ipc) return {};
  return fmt::format("\"{}\" not allowed with host {} enabled", name, safe->of_network ? "Net" : "IPC");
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
      return failure("NodePorts",
                     "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports");
    }
  }
  return std::nullopt;
}

constexpr std::string_view kOperatingSystem = "linux";

std::optional<PodFailure> other_system(const Pod& pod) {
  if (pod.metadata.labels.get(corev1::kLabelOSStable, std::string(kOperatingSystem)) != kOperatingSystem) {
    return failure("PodOSSelectorNodeLabelDoesNotMatch",
                   "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label");
  }
  if (pod.spec.os && pod.spec.os->name != kOperatingSystem) {
    return failure("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS");
  }
  return std::nullopt;
}

}  // namespace

std::optional<PodFailure> kernel_refusal(const Pod& pod, bool apparmor_enabled) {
  if (pod.spec.security_context) {
    for (const auto& sysctl : pod.spec.security_context->sysctls) {
      const std::string why = forbidden(pod, sysctl_name(sysctl.name));
      if (!why.empty()) return failure("SysctlForbidden", "forbidden sysctl: " + why);
    }
  }
  if (apparmor_enabled || !wants_apparmor(pod)) return std::nullopt;
  return failure("AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host");
}

std::optional<PodFailure> unsupported_refusal(const Pod& pod) {
  if (!pod.spec.host_users.value_or(true)) {
    return failure("UserNamespacesNotSupported", "this node does not support spec.hostUsers: false");
  }
  if (!pod.spec.resource_claims.empty()) {
    return failure("ResourceClaimsNotSupported", "this node cannot prepare the devices of spec.resourceClaims");
  }
  const auto& context = pod.spec.security_context;
  if (context && context->supplemental_groups_policy == corev1::kSupplementalGroupsPolicyStrict) {
    return failure("SupplementalGroupsPolicyNotSupported",
                   "SupplementalGroupsPolicy=Strict is not supported in this node");
  }
  return std::nullopt;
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
    if (auto lacking = lacking_resource(pod, others, *node)) return failure(lacking->reason, lacking->message);
    if (!api::matches_required_node_affinity(pod.spec, *node)) {
      return failure("NodeAffinity",
                     "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector");
    }
  }
  if (auto taken = taken_port(pod, others)) return taken;
  return other_system(pod);
}

}  // namespace trireme::kubelet
