#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"

namespace trireme::kubelet {

inline constexpr std::string_view kDefaultResolvConf = "/etc/resolv.conf";

/// Resources or eviction signals, each with a quantity, percentage or duration as the administrator wrote it.
using Amounts = std::map<std::string, std::string>;

/// During a shutdown of the node, pods of at least this priority get this long to terminate.
struct ShutdownStage {
  int32_t priority = 0;
  Duration grace{};
};

/// What a node's administrator decides; fields carry the names of upstream's flags and KubeletConfiguration.
struct KubeletOptions {
  std::string node_name;  ///< --hostname-override; empty: the machine's host name, in lower case.
  std::string root_dir = "/var/lib/kubelet";
  /// Folder of the directories that this node provides as persistent volumes; empty: below root_dir.
  std::string local_path_dir;
  std::string local_path_folder() const { return local_path_dir.empty() ? root_dir + "/local-path" : local_path_dir; }
  std::string pod_logs_dir = "/var/log/pods";
  std::string container_logs_dir = "/var/log/containers";  ///< Links to the newest logs; empty: none.
  std::string container_runtime_endpoint = "unix:///run/containerd/containerd.sock";
  std::string images_dir;                ///< Folder of image archives that are imported (ImageFolder); empty: none.
  std::vector<std::string> node_ip;      ///< IPv4 and/or IPv6; empty: the address of the default route.
  bool is_node_ip_detected = false;      ///< The administrator has not chosen it, so a cloud controller may.
  std::vector<std::string> external_ip;  ///< Published as the Node's ExternalIP.
  std::string static_pod_path;           ///< A manifest, or a folder of them; empty: no static pods.
  Duration file_check_frequency = std::chrono::seconds(20);

  std::vector<std::string> cluster_dns;
  std::string cluster_domain = "cluster.local";
  std::string resolv_conf{kDefaultResolvConf};

  bool register_node = true;
  std::map<std::string, std::string> node_labels;
  std::vector<std::string> register_with_taints;  ///< "key=value:Effect"
  bool register_schedulable = true;
  std::string provider_id;
  std::string cloud_provider;
  bool has_cloud_controller() const { return cloud_provider == "external"; }
  bool copies_volumes = false;              ///< For the annotation of api/local_path.h.
  bool dials_back = false;                  ///< For the annotation of api/dial_back.h.
  bool serves_ingress = false;              ///< For the annotation of api/ingress_source.h.
  std::vector<std::string> reserved_ports;  ///< "22/TCP": for the annotation of api/reserved_ports.h.

  int max_pods = 110;
  int pods_per_core = 0;
  int64_t pod_pids_limit = -1;
  Amounts system_reserved;
  Amounts kube_reserved;
  std::string reserved_cpus;  ///< "0-1"
  std::vector<std::string> enforce_node_allocatable = {"pods"};
  std::string system_reserved_cgroup;
  std::string kube_reserved_cgroup;

  Amounts eviction_hard = {{"memory.available", "100Mi"},
                           {"nodefs.available", "10%"},
                           {"nodefs.inodesFree", "5%"},
                           {"imagefs.available", "15%"},
                           {"imagefs.inodesFree", "5%"}};
  Amounts eviction_soft;
  Amounts eviction_soft_grace_period;
  Amounts eviction_minimum_reclaim;
  int eviction_max_pod_grace_period = 0;  ///< Seconds.
  Duration eviction_pressure_transition_period = std::chrono::minutes(5);

  std::string cpu_manager_policy = "none";
  Amounts cpu_manager_policy_options;
  std::string memory_manager_policy = "None";
  std::map<int, Amounts> reserved_memory;  ///< By NUMA node.
  std::string topology_manager_policy = "none";
  std::string topology_manager_scope = "container";

  bool cgroups_per_qos = true;             ///< False: containers get the runtime's default parent, and no pod limits.
  std::string cgroup_root;                 ///< "" is the hierarchy's root; "/kubepods" is created below it.
  std::string cgroup_driver = "cgroupfs";  ///< Counts only if the runtime does not tell its own.
  bool cpu_cfs_quota = true;
  Duration cpu_cfs_quota_period = std::chrono::milliseconds(100);
  Duration max_container_restart_period = std::chrono::minutes(5);
  bool fail_swap_on = false;
  bool fail_cgroup_v1 = false;
  bool protect_kernel_defaults = false;
  bool local_storage_capacity_isolation = true;
  std::string swap_behavior = "NoSwap";
  int64_t ids_per_pod = 65'536;  ///< The size of a pod's user namespace.
  int oom_score_adj = -999;
  std::string seccomp_profile_root;  ///< Empty: below root_dir.
  bool seccomp_default = false;
  std::vector<std::string> allowed_unsafe_sysctls;  ///< Names, or prefixes that end with "*".

  /// Variables, command and arguments of one container, after expansion. Linux starts no process with more by default.
  uint64_t max_environment_size = uint64_t{2} << 20;
  /// The config map, secret, downward API and projected volumes of one pod together.
  uint64_t max_projected_size = uint64_t{32} << 20;
  int max_pod_references = 1000;  ///< Config maps and secrets that one pod refers to; each costs a watch.

  Duration shutdown_grace_period{};
  Duration shutdown_grace_period_critical_pods{};
  std::vector<ShutdownStage> shutdown_grace_period_by_pod_priority;

  std::string address = "0.0.0.0";
  int port = 10250;  ///< 0: any free port; the node's status tells which.
  bool enable_server = true;
  bool enable_debugging_handlers = true;  ///< Logs, exec, attach, port forwarding and checkpoints.
  std::string tls_cert_file;
  std::string tls_private_key_file;
  std::string tls_min_version;                 ///< By upstream's name: "VersionTLS13". Empty: the default.
  std::vector<std::string> tls_cipher_suites;  ///< Likewise.
  Duration streaming_connection_idle_timeout = std::chrono::hours(4);  ///< Zero: none.
  std::string client_ca_file;
  /// Common names of client certificates that may use the server without a SubjectAccessReview.
  std::vector<std::string> server_allowed_names;
  bool authentication_token_webhook = true;
  Duration token_cache_ttl = std::chrono::minutes(2);
  Duration authorized_cache_ttl = std::chrono::minutes(5);
  Duration unauthorized_cache_ttl = std::chrono::seconds(30);
  std::string healthz_bind_address = "127.0.0.1";
  int healthz_port = 10248;  ///< Of a kubelet in a process of its own; 0: none.

  uint64_t container_log_max_size = uint64_t{10} << 20;
  int container_log_max_files = 5;
  std::string image_credential_provider_config;  ///< A CredentialProviderConfig, or a folder of them.
  std::string image_credential_provider_bin_dir;
  bool serialize_image_pulls = false;
  int max_parallel_image_pulls = 5;
  int registry_qps = 0;  ///< Pulls that may begin each second. Zero: any number.
  int registry_burst = 10;
  std::string image_pull_credentials_verification_policy = "NeverVerifyPreloadedImages";
  bool enable_system_log_handler = true;  ///< False overrides `enable_system_log_query`.
  bool enable_system_log_query = false;
  std::vector<std::string> preloaded_images_verification_allowlist;
  int image_gc_high_threshold_percent = 85;
  int image_gc_low_threshold_percent = 80;
  Duration image_minimum_gc_age = std::chrono::minutes(2);
  Duration image_maximum_gc_age{};  ///< Zero: unused images stay while there is room.

  Duration node_status_report_frequency = std::chrono::minutes(5);
  Duration node_status_update_frequency = std::chrono::seconds(10);
  int node_status_max_images = 50;  ///< -1: all.
  int32_t node_lease_duration_seconds = 40;
};

}  // namespace trireme::kubelet
