#include "kubelet/config/settings.h"

namespace trireme::kubelet {
namespace {

using Pairs = Setting::Pairs;

std::vector<Setting> node_settings(KubeletOptions& o) {
  return {
      {"", "hostname-override", &o.node_name, "name of this node (default: the host's name)"},
      {"", "node-ip", &o.node_ip, "addresses of this node"},
      {"", "node-labels", Pairs{&o.node_labels}, "labels of this node: key=value"},
      {"registerNode", "register-node", &o.register_node, "create the Node object"},
      {"", "register-with-taints", &o.register_with_taints, "taints of a new node: key=value:Effect"},
      {"", "register-schedulable", &o.register_schedulable, "false: a new node is cordoned"},
      {"providerID", "provider-id", &o.provider_id, "the machine's id at its provider, for spec.providerID"},
      {"", "cloud-provider", &o.cloud_provider, "external: a cloud controller manager initializes the node"},
      {"", "reserved-ports", &o.reserved_ports, "ports that no LoadBalancer service may take (default: 22/TCP)"},
      {"nodeStatusUpdateFrequency", "node-status-update-frequency", &o.node_status_update_frequency,
       "how often the node's status is computed"},
      {"nodeStatusReportFrequency", "", &o.node_status_report_frequency, ""},
      {"nodeStatusMaxImages", "node-status-max-images", &o.node_status_max_images,
       "images that the status lists; -1: all"},
      {"nodeLeaseDurationSeconds", "", &o.node_lease_duration_seconds, ""},
      {"oomScoreAdj", "oom-score-adj", &o.oom_score_adj, "oom_score_adj of this process"},
      {"failSwapOn", "fail-swap-on", &o.fail_swap_on, "do not start on a machine with swap"},
      {"failCgroupV1", "fail-cgroupv1", &o.fail_cgroup_v1, "run no pods on a machine with control groups v1"},
      {"protectKernelDefaults", "protect-kernel-defaults", &o.protect_kernel_defaults,
       "warn of kernel settings that differ from upstream's; the kubelet never changes them"},
      {"shutdownGracePeriod", "", &o.shutdown_grace_period, ""},
      {"shutdownGracePeriodCriticalPods", "", &o.shutdown_grace_period_critical_pods, ""},
  };
}

std::vector<Setting> pod_settings(KubeletOptions& o) {
  return {
      {"", "root-dir", &o.root_dir, "folder of the pods' volumes, the plugins' sockets and other state"},
      {"", "local-path-dir", &o.local_path_dir, "folder of the local-path volumes; empty: below root-dir"},
      {"staticPodPath", "pod-manifest-path", &o.static_pod_path, "manifest of a static pod, or a folder of them"},
      {"fileCheckFrequency", "file-check-frequency", &o.file_check_frequency,
       "how often these manifests are read when the kernel reports no change"},
      {"containerRuntimeEndpoint", "container-runtime-endpoint", &o.container_runtime_endpoint, "containerd's socket"},
      {"clusterDNS", "cluster-dns", &o.cluster_dns, "addresses of the cluster's DNS server"},
      {"clusterDomain", "cluster-domain", &o.cluster_domain, "domain of the cluster"},
      {"resolvConf", "resolv-conf", &o.resolv_conf,
       "resolver configuration of pods with dnsPolicy Default, and the end of every pod's search path"},
      {"seccompDefault", "seccomp-default", &o.seccomp_default,
       "RuntimeDefault for containers without a seccomp profile"},
      {"allowedUnsafeSysctls", "allowed-unsafe-sysctls", &o.allowed_unsafe_sysctls,
       "sysctls that pods may set besides the safe ones; a name may end with *"},
      {"userNamespaces.idsPerPod", "", &o.ids_per_pod, ""},
      {"", "max-environment-size", Setting::Size{&o.max_environment_size},
       "variables, command and arguments of one container together, after expansion"},
      {"", "max-projected-size", Setting::Size{&o.max_projected_size},
       "config map, secret, downward API and projected volumes of one pod together"},
      {"", "max-pod-references", &o.max_pod_references, "config maps and secrets that one pod may refer to"},
      {"podLogsDir", "pod-logs-dir", &o.pod_logs_dir, "folder of the containers' logs"},
      {"containerLogMaxSize", "container-log-max-size", Setting::Size{&o.container_log_max_size},
       "size at which a container's log is rotated"},
      {"containerLogMaxFiles", "container-log-max-files", &o.container_log_max_files,
       "files of a container's log that are kept"},
  };
}

std::vector<Setting> image_settings(KubeletOptions& o) {
  return {
      {"", "images-dir", &o.images_dir, "folder of image archives to import, for machines without internet"},
      {"", "image-credential-provider-config", &o.image_credential_provider_config,
       "CredentialProviderConfig, or a folder of them"},
      {"", "image-credential-provider-bin-dir", &o.image_credential_provider_bin_dir,
       "folder of the providers' programs"},
      {"serializeImagePulls", "serialize-image-pulls", &o.serialize_image_pulls, "pull one image at a time"},
      {"maxParallelImagePulls", "", &o.max_parallel_image_pulls, ""},
      {"registryPullQPS", "registry-qps", &o.registry_qps, "pulls that may begin each second; 0: any number"},
      {"registryBurst", "registry-burst", &o.registry_burst, "pulls that may begin at once under registry-qps"},
      {"crashLoopBackOff.maxContainerRestartPeriod", "", &o.max_container_restart_period, ""},
      {"enableSystemLogHandler", "", &o.enable_system_log_handler, ""},
      {"enableSystemLogQuery", "", &o.enable_system_log_query, ""},
      {"imagePullCredentialsVerificationPolicy", "", &o.image_pull_credentials_verification_policy, ""},
      {"preloadedImagesVerificationAllowlist", "", &o.preloaded_images_verification_allowlist, ""},
      {"imageGCHighThresholdPercent", "image-gc-high-threshold", &o.image_gc_high_threshold_percent,
       "percentage of disk usage from which unused images are removed"},
      {"imageGCLowThresholdPercent", "image-gc-low-threshold", &o.image_gc_low_threshold_percent,
       "percentage of disk usage down to which they are removed"},
      {"imageMinimumGCAge", "minimum-image-ttl-duration", &o.image_minimum_gc_age,
       "age below which no image is removed"},
      {"imageMaximumGCAge", "", &o.image_maximum_gc_age, ""},
  };
}

std::vector<Setting> resource_settings(KubeletOptions& o) {
  return {
      {"maxPods", "max-pods", &o.max_pods, "pods that may run here"},
      {"podsPerCore", "pods-per-core", &o.pods_per_core, "lowers max-pods to this many for each CPU; 0: off"},
      {"podPidsLimit", "pod-max-pids", &o.pod_pids_limit, "processes and threads of one pod; -1: no limit"},
      {"systemReserved", "system-reserved", Pairs{&o.system_reserved},
       "kept from pods for the system: cpu=500m,memory=1Gi"},
      {"kubeReserved", "kube-reserved", Pairs{&o.kube_reserved}, "kept from pods for kubelet and runtime"},
      {"reservedSystemCPUs", "reserved-cpus", &o.reserved_cpus, "CPUs that no container gets for itself: 0-1"},
      {"enforceNodeAllocatable", "enforce-node-allocatable", &o.enforce_node_allocatable,
       "what control groups limit: pods, system-reserved, kube-reserved, or none"},
      {"systemReservedCgroup", "system-reserved-cgroup", &o.system_reserved_cgroup,
       "control group of the system's services"},
      {"kubeReservedCgroup", "kube-reserved-cgroup", &o.kube_reserved_cgroup, "control group of kubelet and runtime"},
      {"cgroupRoot", "cgroup-root", &o.cgroup_root, "control group below which kubepods is made"},
      {"cgroupsPerQOS", "cgroups-per-qos", &o.cgroups_per_qos,
       "control groups for the classes of pods, and one for each pod"},
      {"cgroupDriver", "cgroup-driver", &o.cgroup_driver,
       "cgroupfs or systemd, for a runtime that does not tell its own"},
      {"cpuCFSQuota", "cpu-cfs-quota", &o.cpu_cfs_quota, "enforce CPU limits"},
      {"cpuCFSQuotaPeriod", "cpu-cfs-quota-period", &o.cpu_cfs_quota_period,
       "the period in which CPU limits are enforced"},
      {"localStorageCapacityIsolation", "local-storage-capacity-isolation", &o.local_storage_capacity_isolation,
       "evict pods that exceed their limits of ephemeral storage"},
      {"memorySwap.swapBehavior", "", &o.swap_behavior, ""},
      {"cpuManagerPolicy", "cpu-manager-policy", &o.cpu_manager_policy,
       "static: containers of Guaranteed pods get whole CPUs for themselves"},
      {"cpuManagerPolicyOptions", "cpu-manager-policy-options", Pairs{&o.cpu_manager_policy_options},
       "full-pcpus-only=true, strict-cpu-reservation=true"},
      {"memoryManagerPolicy", "memory-manager-policy", &o.memory_manager_policy,
       "Static: containers of Guaranteed pods get memory of as few NUMA nodes as possible"},
      {"topologyManagerPolicy", "topology-manager-policy", &o.topology_manager_policy,
       "none, best-effort, restricted or single-numa-node"},
      {"topologyManagerScope", "topology-manager-scope", &o.topology_manager_scope,
       "what is aligned: container or pod"},
  };
}

std::vector<Setting> eviction_settings(KubeletOptions& o) {
  return {
      {"evictionHard", "eviction-hard", Pairs{&o.eviction_hard, '<'}, "thresholds at which pods are evicted at once"},
      {"evictionSoft", "eviction-soft", Pairs{&o.eviction_soft, '<'},
       "thresholds at which pods are evicted after a grace period"},
      {"evictionSoftGracePeriod", "eviction-soft-grace-period", Pairs{&o.eviction_soft_grace_period},
       "these periods: memory.available=1m"},
      {"evictionMaxPodGracePeriod", "eviction-max-pod-grace-period", &o.eviction_max_pod_grace_period,
       "seconds that a pod gets to terminate at a soft threshold"},
      {"evictionMinimumReclaim", "eviction-minimum-reclaim", Pairs{&o.eviction_minimum_reclaim},
       "how much is freed beyond a threshold: nodefs.available=1Gi"},
      {"evictionPressureTransitionPeriod", "eviction-pressure-transition-period",
       &o.eviction_pressure_transition_period, "how long a pressure condition outlasts its cause"},
  };
}

std::vector<Setting> server_settings(KubeletOptions& o) {
  return {
      {"enableServer", "enable-server", &o.enable_server, "serve logs, commands and metrics"},
      {"address", "address", &o.address, "address the server listens on"},
      {"port", "port", &o.port, "port of the server; 0 picks a free one"},
      {"tlsCertFile", "tls-cert-file", &o.tls_cert_file, "the server's certificate"},
      {"tlsPrivateKeyFile", "tls-private-key-file", &o.tls_private_key_file, "its key"},
      {"tlsMinVersion", "tls-min-version", &o.tls_min_version, "oldest version of TLS: VersionTLS12 or VersionTLS13"},
      {"tlsCipherSuites", "tls-cipher-suites", &o.tls_cipher_suites, "cipher suites of TLS 1.2, by their IANA names"},
      {"streamingConnectionIdleTimeout", "streaming-connection-idle-timeout", &o.streaming_connection_idle_timeout,
       "time without traffic after which exec, attach and port forwarding are ended; 0: never"},
      {"authentication.x509.clientCAFile", "client-ca-file", &o.client_ca_file, "CA of the clients' certificates"},
      {"authentication.webhook.enabled", "authentication-token-webhook", &o.authentication_token_webhook,
       "accept bearer tokens"},
      {"authentication.webhook.cacheTTL", "authentication-token-webhook-cache-ttl", &o.token_cache_ttl,
       "how long the review of a token is cached"},
      {"authorization.webhook.cacheAuthorizedTTL", "authorization-webhook-cache-authorized-ttl",
       &o.authorized_cache_ttl, "how long a permission is cached"},
      {"authorization.webhook.cacheUnauthorizedTTL", "authorization-webhook-cache-unauthorized-ttl",
       &o.unauthorized_cache_ttl, "how long a denial is cached"},
      {"enableDebuggingHandlers", "enable-debugging-handlers", &o.enable_debugging_handlers,
       "serve logs, exec, attach, port forwarding and checkpoints"},
      {"healthzPort", "healthz-port", &o.healthz_port, "port of plain /healthz; 0: none"},
      {"healthzBindAddress", "healthz-bind-address", &o.healthz_bind_address, "its address"},
  };
}

}  // namespace

std::vector<SettingGroup> settings_of(KubeletOptions& options) {
  return {{"Node", node_settings(options)},         {"Pods", pod_settings(options)},
          {"Images", image_settings(options)},      {"Resources", resource_settings(options)},
          {"Eviction", eviction_settings(options)}, {"Server", server_settings(options)}};
}

}  // namespace trireme::kubelet
