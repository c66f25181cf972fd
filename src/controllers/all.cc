#include "controllers/all.h"

#include "api/types/appsv1.h"
#include "controllers/admissionpolicy/policy_status_controller.h"
#include "controllers/attachdetach/attach_detach_controller.h"
#include "controllers/bootstrap/bootstrap_controllers.h"
#include "controllers/certificates/certificate_controllers.h"
#include "controllers/certificates/serving_approver.h"
#include "controllers/clusterroleaggregation/cluster_role_aggregation_controller.h"
#include "controllers/cronjob/cron_job_controller.h"
#include "controllers/daemonset/daemon_set_controller.h"
#include "controllers/deployment/deployment_controller.h"
#include "controllers/disruption/disruption_controller.h"
#include "controllers/endpoints/endpoint_slice_controller.h"
#include "controllers/endpoints/endpoints_controller.h"
#include "controllers/endpointslicemirroring/mirroring_controller.h"
#include "controllers/ephemeral/ephemeral_volume_controller.h"
#include "controllers/expand/volume_expand_controller.h"
#include "controllers/garbagecollector/garbage_collector.h"
#include "controllers/job/job_controller.h"
#include "controllers/localpath/local_path_provisioner.h"
#include "controllers/namespace/namespace_controller.h"
#include "controllers/nodeipam/node_ipam_controller.h"
#include "controllers/nodelifecycle/node_lifecycle_controller.h"
#include "controllers/nodelifecycle/taint_eviction_controller.h"
#include "controllers/persistentvolume/persistent_volume_binder.h"
#include "controllers/podautoscaler/horizontal_controller.h"
#include "controllers/podgc/pod_gc_controller.h"
#include "controllers/replicas/replica_controller.h"
#include "controllers/resourceclaim/device_taint_controller.h"
#include "controllers/resourceclaim/resource_claim_controller.h"
#include "controllers/resourcequota/resource_quota_controller.h"
#include "controllers/serviceaccount/legacy_token_cleaner.h"
#include "controllers/serviceaccount/service_account_controller.h"
#include "controllers/serviceaccount/token_controller.h"
#include "controllers/servicecidr/service_cidr_controller.h"
#include "controllers/servicelb/service_lb_controller.h"
#include "controllers/statefulset/stateful_set_controller.h"
#include "controllers/ttl/ttl_controller.h"
#include "controllers/ttlafterfinished/ttl_after_finished_controller.h"
#include "controllers/volumeprotection/volume_protection.h"

namespace trireme::controllers {
namespace {

template <typename C>
std::unique_ptr<Controller> make(const ControllerContext& context) {
  return std::make_unique<C>(context);
}

template <typename T>
auto make_replicas(const char* name, const char* component) {
  return [=](const ControllerContext& context) -> std::unique_ptr<Controller> {
    return std::make_unique<ReplicaController<T>>(context, name, component);
  };
}

}  // namespace

std::span<const ControllerDescriptor> all_controllers() {
  static const ControllerDescriptor all[] = {
      {"namespace-controller", "namespace", make<NamespaceController>, "namespace-controller"},
      {"serviceaccount-controller", "serviceaccount", make<ServiceAccountController>, "service-account-controller"},
      {"root-ca-certificate-publisher-controller", "root-ca-cert-publisher", make<RootCaPublisher>,
       "root-ca-cert-publisher"},
      {"serviceaccount-token-controller", "serviceaccount-token", make<ServiceAccountTokenController>},
      {"legacy-serviceaccount-token-cleaner-controller", "legacy-service-account-token-cleaner",
       make<LegacyTokenCleanerController>, "legacy-service-account-token-cleaner"},
      {"bootstrap-signer-controller", "bootstrapsigner", make<BootstrapSignerController>, "bootstrap-signer"},
      {"token-cleaner-controller", "tokencleaner", make<TokenCleanerController>, "token-cleaner"},
      {"certificatesigningrequest-approving-controller", "csrapproving", make<CsrApprovingController>,
       "certificate-controller"},
      {"kubelet-serving-approving-controller", "", make<ServingApprovingController>},
      {"certificatesigningrequest-signing-controller", "csrsigning", make<CsrSigningController>,
       "certificate-controller"},
      {"certificatesigningrequest-cleaner-controller", "csrcleaner", make<CsrCleanerController>,
       "certificate-controller"},
      {"ttl-controller", "ttl", make<TtlController>, "ttl-controller"},
      {"node-ipam-controller", "nodeipam", make<NodeIpamController>, "node-controller"},
      {"replicationcontroller-controller", "replicationcontroller",
       make_replicas<api::corev1::ReplicationController>("replicationcontroller-controller", "replication-controller"),
       "replication-controller"},
      {"replicaset-controller", "replicaset",
       make_replicas<api::appsv1::ReplicaSet>("replicaset-controller", "replicaset-controller"),
       "replicaset-controller"},
      {"deployment-controller", "deployment", make<DeploymentController>, "deployment-controller"},
      {"statefulset-controller", "statefulset", make<StatefulSetController>, "statefulset-controller"},
      {"daemonset-controller", "daemonset", make<DaemonSetController>, "daemon-set-controller"},
      {"job-controller", "job", make<JobController>, "job-controller"},
      {"cronjob-controller", "cronjob", make<CronJobController>, "cronjob-controller"},
      {"ttl-after-finished-controller", "ttl-after-finished", make<TtlAfterFinishedController>,
       "ttl-after-finished-controller"},
      {"service-lb-controller", "", make<ServiceLbController>, "service-controller"},
      {"service-cidr-controller", "", make<ServiceCidrController>, "service-cidrs-controller"},
      {"endpoints-controller", "endpoint", make<EndpointsController>, "endpoint-controller"},
      {"endpointslice-controller", "endpointslice", make<EndpointSliceController>, "endpointslice-controller"},
      {"endpointslice-mirroring-controller", "endpointslicemirroring", make<EndpointSliceMirroringController>,
       "endpointslicemirroring-controller"},
      {"node-lifecycle-controller", "nodelifecycle", make<NodeLifecycleController>, "node-controller"},
      {"taint-eviction-controller", "", make<TaintEvictionController>, "node-controller"},
      {"pod-garbage-collector-controller", "podgc", make<PodGcController>, "pod-garbage-collector"},
      {"persistentvolume-binder-controller", "persistentvolume-binder", make<PersistentVolumeBinder>,
       "persistent-volume-binder"},
      {"persistentvolumeclaim-protection-controller", "pvc-protection", make<ClaimProtectionController>,
       "pvc-protection-controller"},
      {"persistentvolume-protection-controller", "pv-protection", make<VolumeProtectionController>,
       "pv-protection-controller"},
      {"volumeattributesclass-protection-controller", "", make<AttributesClassProtectionController>,
       "volumeattributesclass-protection-controller"},
      {"persistentvolume-attach-detach-controller", "attachdetach", make<AttachDetachController>,
       "attachdetach-controller"},
      {"persistentvolume-expander-controller", "persistentvolume-expander", make<VolumeExpandController>,
       "expand-controller"},
      {"ephemeral-volume-controller", "ephemeral-volume", make<EphemeralVolumeController>,
       "ephemeral-volume-controller"},
      {"resourceclaim-controller", "resource-claim-controller", make<ResourceClaimController>,
       "resource-claim-controller"},
      {"device-taint-eviction-controller", "", make<DeviceTaintController>, "device-taint-eviction-controller"},
      {"local-path-provisioner-controller", "", make<LocalPathProvisioner>},
      {"clusterrole-aggregation-controller", "clusterrole-aggregation", make<ClusterRoleAggregationController>,
       "clusterrole-aggregation-controller"},
      {"validatingadmissionpolicy-status-controller", "", make<PolicyStatusController>,
       "validatingadmissionpolicy-status-controller"},
      {"disruption-controller", "disruption", make<DisruptionController>, "disruption-controller"},
      {"horizontal-pod-autoscaler-controller", "horizontalpodautoscaling", make<HorizontalController>,
       "horizontal-pod-autoscaler"},
      // These two follow objects of every kind: last, so that they share what the others read whole.
      {"resourcequota-controller", "resourcequota", make<ResourceQuotaController>, "resourcequota-controller"},
      {"garbage-collector-controller", "garbagecollector", make<GarbageCollector>, "generic-garbage-collector"},
  };
  return all;
}

}  // namespace trireme::controllers
