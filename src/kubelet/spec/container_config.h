#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/result.h"
#include "kubelet/cri/types.h"

/// From a pod's spec to what the runtime is asked for. Pure functions: everything read from the machine is passed in.
namespace trireme::kubelet {

/// A resolv.conf's content.
cri::DnsConfig parse_resolv_conf(std::string_view text);

struct NodeContext {
  std::string host_name;
  std::string cluster_domain;
  std::vector<std::string> cluster_dns;
  cri::DnsConfig host_dns;
  std::string pod_logs_dir;
  std::string cgroup_parent;  ///< The pod's group; empty: the runtime's default.
  std::string seccomp_root;
  uint64_t memory_capacity = 0;
  uint64_t max_environment_size = UINT64_MAX;
  bool cgroup_v2 = false;
  bool cpu_quota = true;  ///< Whether CPU limits are enforced.
  int64_t cpu_period_us = 100'000;
  bool seccomp_default = false;
  bool limits_swap = false;                  ///< The kernel can limit swap, which may be switched on at any time.
  uint64_t shared_swap_bytes = 0;            ///< What burstable pods share; 0 with the behavior NoSwap.
  std::vector<std::string> huge_pages;       ///< The node's sizes, as resources: "hugepages-2Mi".
  std::vector<std::string> thermal_folders;  ///< The CPUs' throttle counters, a side channel between containers.
  std::optional<cri::IdMapping> users;       ///< The pod's user namespace.
};

/// `container_resources` under the node's settings for CPU quotas, swap and huge pages.
cri::Resources resources_on_node(const api::corev1::Pod& pod, const api::corev1::Container& container,
                                 const NodeContext& node);

/// "<logs dir>/<namespace>_<name>_<uid>"
std::string pod_log_directory(const std::string& logs_dir, std::string_view ns, std::string_view name,
                              std::string_view uid);

struct HostNames {
  std::string host_name;
  std::string domain;  ///< "<subdomain>.<namespace>.svc.<cluster domain>", or empty.
};
HostNames host_names(const api::corev1::Pod& pod, const std::string& cluster_domain);

/// An event's reason and message.
struct DnsWarning {
  std::string reason;
  std::string message;
};
/// By dnsPolicy and dnsConfig, within what resolvers can take: three servers, 32 search paths of 2048 characters. What
/// was left out is told in `warnings`, as upstream's events do.
/// https://kubernetes.io/docs/concepts/services-networking/dns-pod-service/
cri::DnsConfig pod_dns(const api::corev1::Pod& pod, const NodeContext& node,
                       std::vector<DnsWarning>* warnings = nullptr);

/// The content of a pod's /etc/hosts. On the host's network it is the host's own plus the aliases.
std::string hosts_file(const api::corev1::Pod& pod, const std::vector<std::string>& pod_ips, const HostNames& names,
                       std::string_view host_file);

/// BadRequest when setHostnameAsFQDN asks for a name that no kernel takes.
Status check_host_name(const api::corev1::Pod& pod, const std::string& cluster_domain);
/// BadRequest for a bandwidth annotation that containerd refuses. It would also refuse to remove that sandbox.
Status check_bandwidth(const api::corev1::Pod& pod);

cri::SandboxConfig make_sandbox_config(const api::corev1::Pod& pod, uint32_t attempt, const NodeContext& node);

/// A change of it restarts the container: covers name and image, as upstream since 1.31.
std::string container_hash(const api::corev1::Container& container);

struct ContainerInputs {
  const api::corev1::Pod& pod;
  const api::corev1::Container& container;
  uint32_t attempt = 0;
  std::string sandbox_id;
  cri::Image image;  ///< What the image says of its user.
  std::string image_ref;
  std::vector<cri::EnvVar> environment;
  std::vector<cri::Mount> mounts;
  std::vector<int64_t> volume_groups;  ///< Supplemental groups that volumes ask for.
  std::string target_id = {};          ///< The container whose processes it is to see; empty: as the pod has it.
};

/// BadRequest when the security context and the image contradict each other (runAsNonRoot).
/// RequestEntityTooLarge when environment, command and arguments exceed the node's limit.
Result<cri::ContainerConfig> make_container_config(const ContainerInputs& inputs, const NodeContext& node);

/// The AppArmor profile of a container: its own, that of the former annotation, or the pod's.
std::optional<cri::SecurityProfile> apparmor_profile(const api::corev1::Pod& pod,
                                                     const api::corev1::Container& container);

/// "net/ipv4/conf/eth0.1/forwarding" with dots between the parts, as runtimes know it.
std::string sysctl_name(std::string name);

bool is_restartable_init(const api::corev1::Container& container);
bool host_network(const api::corev1::Pod& pod);

/// Whether it has name servers, and no pod with a network of its own can reach any.
bool only_on_loopback(const cri::DnsConfig& dns);

/// Hides the sandbox's host ports from the runtime's plugins, for a node that serves them by labels::kHostPorts.
void move_host_ports_to_annotation(cri::SandboxConfig& config);

}  // namespace trireme::kubelet
