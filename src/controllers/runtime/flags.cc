#include "controllers/runtime/flags.h"

#include <initializer_list>
#include <string>

namespace trireme::controllers {

void add_flags(FlagSet& flags, ControllerOptions& options) {
  struct Workers {
    const char* name;
    int* value;
    const char* what;
    const char* configz;
  };
  for (const Workers& each : std::initializer_list<Workers>{
           {"concurrent-rc-syncs", &options.concurrent_rc_syncs, "replication controllers",
            "ReplicationController.ConcurrentRCSyncs"},
           {"concurrent-replicaset-syncs", &options.concurrent_replicaset_syncs, "replica sets",
            "ReplicaSetController.ConcurrentRSSyncs"},
           {"concurrent-deployment-syncs", &options.concurrent_deployment_syncs, "deployments",
            "DeploymentController.ConcurrentDeploymentSyncs"},
           {"concurrent-statefulset-syncs", &options.concurrent_statefulset_syncs, "stateful sets",
            "StatefulSetController.ConcurrentStatefulSetSyncs"},
           {"concurrent-daemonset-syncs", &options.concurrent_daemonset_syncs, "daemon sets",
            "DaemonSetController.ConcurrentDaemonSetSyncs"},
           {"concurrent-job-syncs", &options.concurrent_job_syncs, "jobs", "JobController.ConcurrentJobSyncs"},
           {"concurrent-cron-job-syncs", &options.concurrent_cron_job_syncs, "cron jobs",
            "CronJobController.ConcurrentCronJobSyncs"},
           {"concurrent-ttl-after-finished-syncs", &options.concurrent_ttl_after_finished_syncs, "finished jobs",
            "TTLAfterFinishedController.ConcurrentTTLSyncs"},
           {"concurrent-serviceaccount-token-syncs", &options.concurrent_serviceaccount_token_syncs,
            "secrets with tokens", "SAController.ConcurrentSATokenSyncs"},
           {"concurrent-resource-quota-syncs", &options.concurrent_resource_quota_syncs, "resource quotas",
            "ResourceQuotaController.ConcurrentResourceQuotaSyncs"},
           {"concurrent-horizontal-pod-autoscaler-syncs", &options.concurrent_horizontal_pod_autoscaler_syncs,
            "autoscalers", "HPAController.ConcurrentHorizontalPodAutoscalerSyncs"},
           {"concurrent-endpoint-syncs", &options.concurrent_endpoint_syncs, "services, for their endpoints",
            "EndpointController.ConcurrentEndpointSyncs"},
           {"concurrent-service-endpoint-syncs", &options.concurrent_service_endpoint_syncs,
            "services, for their endpoint slices", "EndpointSliceController.ConcurrentServiceEndpointSyncs"},
           {"concurrent-namespace-syncs", &options.concurrent_namespace_syncs, "terminating namespaces",
            "NamespaceController.ConcurrentNamespaceSyncs"},
           {"concurrent-gc-syncs", &options.concurrent_gc_syncs, "objects, by the garbage collector",
            "GarbageCollectorController.ConcurrentGCSyncs"}}) {
    flags.add(each.name, each.value, std::string("concurrent workers for ") + each.what).in_configz(each.configz);
  }
  flags.add("load-balancer-ip-range", &options.load_balancer_ip_ranges,
            "addresses that services of type LoadBalancer get: CIDR or FIRST-LAST (default: the nodes' own)");
  flags.add("load-balancer-announce", &options.load_balancer_announce,
            "how packets for addresses of that range come to a node: layer2 (one node answers for each) or none");
  flags
      .add("node-monitor-grace-period", &options.node_monitor_grace_period,
           "time without a heartbeat after which a node is marked not ready")
      .in_configz("NodeLifecycleController.NodeMonitorGracePeriod");
  flags
      .add("node-startup-grace-period", &options.node_startup_grace_period,
           "the same for a node that has just registered")
      .in_configz("NodeLifecycleController.NodeStartupGracePeriod");
  flags
      .add("node-eviction-rate", &options.node_eviction_rate,
           "nodes a second whose pods are evicted because they are not ready")
      .in_configz("NodeLifecycleController.NodeEvictionRate");
  flags
      .add("secondary-node-eviction-rate", &options.secondary_node_eviction_rate,
           "the same in a zone with many such nodes; 0 in small clusters")
      .in_configz("NodeLifecycleController.SecondaryNodeEvictionRate");
  flags
      .add("unhealthy-zone-threshold", &options.unhealthy_zone_threshold,
           "share of nodes that are not ready at which a zone counts as unhealthy")
      .in_configz("NodeLifecycleController.UnhealthyZoneThreshold");
  flags
      .add("large-cluster-size-threshold", &options.large_cluster_size_threshold,
           "number of nodes above which a cluster counts as large")
      .in_configz("NodeLifecycleController.LargeClusterSizeThreshold");
  flags.add("terminated-pod-gc-threshold", &options.terminated_pod_gc_threshold, "finished pods that are kept; 0: all")
      .in_configz("PodGCController.TerminatedPodGCThreshold");
  flags.add("max-unscheduled-pods", &options.max_unscheduled_pods,
            "pods of one owner that may wait for a node before no more are created; fewer if over 4 KiB; 0: no limit");
  flags
      .add("disable-force-detach-on-timeout", &options.disable_force_detach_on_timeout,
           "detach a volume from a silent node only when the node has the taint out-of-service")
      .in_configz("AttachDetachController.DisableForceDetachOnTimeout");
  flags
      .add("enable-dynamic-provisioning", &options.enable_dynamic_provisioning,
           "ask provisioners for volumes that claims need")
      .in_configz("PersistentVolumeBinderController.VolumeConfiguration.EnableDynamicProvisioning");
  flags
      .add("cluster-signing-duration", &options.cluster_signing_duration,
           "longest validity of certificates that are signed on request")
      .in_configz("CSRSigningController.ClusterSigningDuration");
  flags
      .add("legacy-service-account-token-clean-up-period", &options.legacy_service_account_token_clean_up_period,
           "time after which a generated token that is not used is marked as invalid, and then again is deleted")
      .in_configz("LegacySATokenCleaner.CleanUpPeriod");
  flags.add("allocate-node-cidrs", &options.allocate_node_cidrs, "give every node a range of pod addresses")
      .in_configz("KubeCloudShared.AllocateNodeCIDRs");
  flags.add("node-cidr-mask-size", &options.node_cidr_mask_size_ipv4, "size of a node's range of IPv4 addresses");
  flags.add("node-cidr-mask-size-ipv4", &options.node_cidr_mask_size_ipv4, "the same")
      .in_configz("NodeIPAMController.NodeCIDRMaskSizeIPv4");
  flags.add("node-cidr-mask-size-ipv6", &options.node_cidr_mask_size_ipv6, "size of a node's range of IPv6 addresses")
      .in_configz("NodeIPAMController.NodeCIDRMaskSizeIPv6");
  flags
      .add("resource-quota-sync-period", &options.resource_quota_sync_period,
           "time after which a resource quota is recounted anyway")
      .in_configz("ResourceQuotaController.ResourceQuotaSyncPeriod");
  flags
      .add("horizontal-pod-autoscaler-sync-period", &options.horizontal_pod_autoscaler_sync_period,
           "how often an autoscaler reads its metrics")
      .in_configz("HPAController.HorizontalPodAutoscalerSyncPeriod");
  flags
      .add("horizontal-pod-autoscaler-downscale-stabilization",
           &options.horizontal_pod_autoscaler_downscale_stabilization,
           "time for which the highest recommendation holds back scaling down")
      .in_configz("HPAController.HorizontalPodAutoscalerDownscaleStabilizationWindow");
  flags
      .add("horizontal-pod-autoscaler-tolerance", &options.horizontal_pod_autoscaler_tolerance,
           "deviation of a metric from its target that is left alone")
      .in_configz("HPAController.HorizontalPodAutoscalerTolerance");
  flags
      .add("horizontal-pod-autoscaler-cpu-initialization-period",
           &options.horizontal_pod_autoscaler_cpu_initialization_period,
           "time after a pod's start in which its cpu counts only while it is ready")
      .in_configz("HPAController.HorizontalPodAutoscalerCPUInitializationPeriod");
  flags
      .add("horizontal-pod-autoscaler-initial-readiness-delay",
           &options.horizontal_pod_autoscaler_initial_readiness_delay,
           "time after a pod's start in which changes of its readiness are its first")
      .in_configz("HPAController.HorizontalPodAutoscalerInitialReadinessDelay");
}

}  // namespace trireme::controllers
