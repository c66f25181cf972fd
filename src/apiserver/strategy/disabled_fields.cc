#include "apiserver/strategy/disabled_fields.h"

#include <algorithm>
#include <set>
#include <type_traits>

#include "api/containers.h"
#include "api/types/apiextensionsv1.h"
#include "api/types/appsv1.h"
#include "api/types/autoscalingv2.h"
#include "api/types/batchv1.h"
#include "api/types/coordinationv1.h"
#include "api/types/corev1.h"
#include "api/types/discoveryv1.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "api/validation/equal.h"

namespace trireme::apiserver::strategy {
namespace {

using namespace api;  // NOLINT: kinds of many groups appear here

// A feature is a function `(spec, visit)` that calls `visit` with each of the feature's fields. The same function tells
// whether a stored object uses the feature, and empties the fields of a new one.

template <typename Field>
bool is_set(const Field& field) {
  if constexpr (requires { field.has_value(); }) {
    return field.has_value();
  } else if constexpr (std::is_integral_v<Field>) {
    return field != 0;
  } else {
    return !field.empty();
  }
}

template <typename Spec, typename Fields>
bool uses(const Spec& spec, const Fields& feature) {
  bool used = false;
  feature(spec, [&](const auto& field) { used = used || is_set(field); });
  return used;
}

template <typename Spec, typename Fields>
void drop(Spec& spec, const Spec* old, const Fields& feature) {
  if (old != nullptr && uses(*old, feature)) return;
  feature(spec, [](auto& field) { field = std::remove_reference_t<decltype(field)>(); });
}

// Pods

constexpr auto kPodLevelResources = [](auto& spec, const auto& visit) { visit(spec.resources); };
constexpr auto kUserNamespaces = [](auto& spec, const auto& visit) { visit(spec.host_users); };
constexpr auto kGroupsPolicy = [](auto& spec, const auto& visit) {
  if (spec.security_context) visit(spec.security_context->supplemental_groups_policy);
};
constexpr auto kSeLinuxChangePolicy = [](auto& spec, const auto& visit) {
  if (spec.security_context) visit(spec.security_context->se_linux_change_policy);
};
constexpr auto kResizePolicy = [](auto& spec, const auto& visit) {
  each_container(spec, [&](auto& container) { visit(container.resize_policy); });
};
constexpr auto kResourceClaims = [](auto& spec, const auto& visit) {
  visit(spec.resource_claims);
  each_container(spec, [&](auto& container) { visit(container.resources.claims); });
};

template <typename Spec, typename Visit>
void each_projection(Spec& spec, const Visit& visit) {
  for (auto& volume : spec.volumes) {
    if (!volume.volume_source.projected) continue;
    for (auto& source : volume.volume_source.projected->sources) visit(source);
  }
}

constexpr auto kTrustBundles = [](auto& spec, const auto& visit) {
  each_projection(spec, [&](auto& source) { visit(source.cluster_trust_bundle); });
};
constexpr auto kPodCertificates = [](auto& spec, const auto& visit) {
  each_projection(spec, [&](auto& source) { visit(source.pod_certificate); });
};
constexpr auto kHostnameOverride = [](auto& spec, const auto& visit) { visit(spec.hostname_override); };
constexpr auto kRestartRules = [](auto& spec, const auto& visit) {
  each_container(spec, [&](auto& container) { visit(container.restart_policy_rules); });
};
constexpr auto kOwnRestartPolicy = [](auto& spec, const auto& visit) {
  for (auto& container : spec.containers) visit(container.restart_policy);
  for (auto& container : spec.ephemeral_containers) visit(container.ephemeral_container_common.restart_policy);
  for (auto& container : spec.init_containers) {
    if (container.restart_policy != corev1::kContainerRestartPolicyAlways) visit(container.restart_policy);
  }
};
constexpr auto kEnvFiles = [](auto& spec, const auto& visit) {
  each_container(spec, [&](auto& container) {
    for (auto& variable : container.env) {
      if (variable.value_from) visit(variable.value_from->file_key_ref);
    }
  });
};
constexpr auto kStopSignals = [](auto& spec, const auto& visit) {
  each_container(spec, [&](auto& container) {
    if (container.lifecycle) visit(container.lifecycle->stop_signal);
  });
};
constexpr auto kObservedGeneration = [](auto& status, const auto& visit) {
  visit(status.observed_generation);
  for (auto& condition : status.conditions) visit(condition.observed_generation);
};
constexpr auto kExtendedClaims = [](auto& status, const auto& visit) { visit(status.extended_resource_claim_status); };
constexpr auto kSchedulingGroup = [](auto& spec, const auto& visit) { visit(spec.scheduling_group); };
constexpr auto kPodLevelStatus = [](auto& status, const auto& visit) {
  visit(status.resources);
  visit(status.allocated_resources);
};
constexpr auto kNodeAllocatableClaims = [](auto& status, const auto& visit) {
  visit(status.node_allocatable_resource_claim_statuses);
};

template <typename PodStatus, typename Visit>
void each_container_status(PodStatus& status, const Visit& visit) {
  for (auto* list :
       {&status.container_statuses, &status.init_container_statuses, &status.ephemeral_container_statuses}) {
    for (auto& container : *list) visit(container);
  }
}

constexpr auto kResourceHealth = [](auto& status, const auto& visit) {
  each_container_status(status, [&](auto& container) { visit(container.allocated_resources_status); });
};
constexpr auto kImageVolumeDigests = [](auto& status, const auto& visit) {
  each_container_status(status, [&](auto& container) {
    for (auto& mount : container.volume_mounts) visit(mount.volume_status);
  });
};

/// A lifecycle that had nothing but a stop signal is removed with it.
void drop_stop_signals(corev1::PodSpec& spec, const corev1::PodSpec* old) {
  if (old != nullptr && uses(*old, kStopSignals)) return;
  each_container(spec, [](auto& container) {
    auto& lifecycle = container.lifecycle;
    if (!lifecycle || !lifecycle->stop_signal) return;
    lifecycle->stop_signal.reset();
    if (!lifecycle->post_start && !lifecycle->pre_stop) lifecycle.reset();
  });
}

/// A way of mounting /proc that is given becomes the default one instead of being dropped.
void reset_proc_mount(corev1::PodSpec& spec, const corev1::PodSpec* old) {
  auto mounts = [](auto& pod, const auto& visit) {
    each_container(pod, [&](auto& container) {
      if (container.security_context && container.security_context->proc_mount) {
        visit(*container.security_context->proc_mount);
      }
    });
  };
  bool used = false;
  if (old != nullptr)
    mounts(*old, [&](const std::string& mount) { used = used || mount != corev1::kDefaultProcMount; });
  if (!used) mounts(spec, [](std::string& mount) { mount = corev1::kDefaultProcMount; });
}

/// A volume that is an image goes altogether, with its mounts: empty it would be a volume of another type.
void drop_image_volumes(corev1::PodSpec& spec, const corev1::PodSpec* old) {
  auto is_image = [](const corev1::Volume& volume) { return volume.volume_source.image.has_value(); };
  if (old != nullptr && std::ranges::any_of(old->volumes, is_image)) return;
  std::set<std::string> names;
  for (const auto& volume : spec.volumes) {
    if (is_image(volume)) names.insert(volume.name);
  }
  if (names.empty()) return;
  std::erase_if(spec.volumes, is_image);
  each_container(spec, [&](auto& container) {
    std::erase_if(container.volume_mounts, [&](const auto& mount) { return names.contains(mount.name); });
  });
}

void drop_pod_fields(corev1::PodSpec& spec, const corev1::PodSpec* old, Level level) {
  if (!level.has(Feature::kPodLevelResources)) drop(spec, old, kPodLevelResources);
  if (!level.has(Feature::kUserNamespaces)) drop(spec, old, kUserNamespaces);
  if (!level.has(Feature::kSupplementalGroupsPolicy)) drop(spec, old, kGroupsPolicy);
  if (!level.has(Feature::kSeLinuxChangePolicy)) drop(spec, old, kSeLinuxChangePolicy);
  if (!level.has(Feature::kInPlaceResize)) drop(spec, old, kResizePolicy);
  if (!level.has(Feature::kDynamicResourceAllocation)) drop(spec, old, kResourceClaims);
  if (!level.has(Feature::kProcMountType)) reset_proc_mount(spec, old);
  drop(spec, old, kTrustBundles);
  drop(spec, old, kPodCertificates);
  drop(spec, old, kSchedulingGroup);
  if (!level.has(Feature::kHostnameOverride)) drop(spec, old, kHostnameOverride);
  if (!level.has(Feature::kContainerRestartRules)) {
    drop(spec, old, kRestartRules);
    if (level.has(Feature::kDroppedRestartPolicy)) drop(spec, old, kOwnRestartPolicy);
  }
  if (!level.has(Feature::kEnvFiles)) drop(spec, old, kEnvFiles);
  drop_stop_signals(spec, old);
  if (!level.has_image_volumes()) drop_image_volumes(spec, old);
}

void drop_pod_status_fields(corev1::PodStatus& status, const corev1::PodStatus* old, Level level) {
  if (!level.has(Feature::kPodObservedGeneration)) drop(status, old, kObservedGeneration);
  if (!level.has(Feature::kDeviceExtensions)) drop(status, old, kExtendedClaims);
  if (!level.has(Feature::kPodLevelResize)) drop(status, old, kPodLevelStatus);
  if (!level.has(Feature::kResourceHealth)) drop(status, old, kResourceHealth);
  drop(status, old, kImageVolumeDigests);
  drop(status, old, kNodeAllocatableClaims);
}

// Volumes

constexpr auto kVolumeAttributes = [](auto& spec, const auto& visit) { visit(spec.volume_attributes_class_name); };

/// A source in another namespace is a feature of its own; the whole reference goes.
void drop_foreign_source(corev1::PersistentVolumeClaimSpec& spec, const corev1::PersistentVolumeClaimSpec* old) {
  if (old != nullptr && old->data_source_ref) return;
  const auto& reference = spec.data_source_ref;
  if (reference && reference->namespace_ && !reference->namespace_->empty()) spec.data_source_ref.reset();
}

/// Only claims and snapshots were ever allowed as `dataSource`; other kinds go into `dataSourceRef` (KEP-1495).
void drop_unknown_source(corev1::PersistentVolumeClaimSpec& spec, const corev1::PersistentVolumeClaimSpec* old) {
  if (old != nullptr && (old->data_source || old->data_source_ref)) return;
  if (!spec.data_source || spec.data_source_ref) return;
  const std::string group = spec.data_source->api_group.value_or("");
  const bool claim = spec.data_source->kind == "PersistentVolumeClaim" && group.empty();
  const bool snapshot = spec.data_source->kind == "VolumeSnapshot" && group == "snapshot.storage.k8s.io";
  if (!claim && !snapshot) spec.data_source.reset();
}

void drop_claim_fields(corev1::PersistentVolumeClaimSpec& spec, const corev1::PersistentVolumeClaimSpec* old) {
  drop_foreign_source(spec, old);
  drop_unknown_source(spec, old);
}

constexpr auto kCurrentAttributes = [](auto& claim, const auto& visit) {
  visit(claim.status.current_volume_attributes_class_name);
  visit(claim.status.modify_volume_status);
};

// Devices

/// A claim's or a template's specification.
constexpr auto kNewerRequests = [](auto& spec, const auto& visit) {
  for (auto& constraint : spec.devices.constraints) visit(constraint.distinct_attribute);
  const auto of_request = [&](auto& request) {
    visit(request.tolerations);
    visit(request.capacity);
  };
  for (auto& request : spec.devices.requests) {
    if (request.exactly) of_request(*request.exactly);
    for (auto& alternative : request.first_available) of_request(alternative);
  }
};
constexpr auto kNewerResults = [](auto& status, const auto& visit) {
  for (auto& device : status.devices) visit(device.share_id);
  if (!status.allocation) return;
  visit(status.allocation->allocation_timestamp);
  for (auto& result : status.allocation->devices.results) {
    visit(result.tolerations);
    visit(result.binding_conditions);
    visit(result.binding_failure_conditions);
    visit(result.share_id);
    visit(result.consumed_capacity);
  }
};
constexpr auto kNewerDevices = [](auto& spec, const auto& visit) {
  visit(spec.per_device_node_selection);
  visit(spec.shared_counters);
  for (auto& device : spec.devices) {
    visit(device.consumes_counters);
    visit(device.node_name);
    visit(device.node_selector);
    visit(device.all_nodes);
    visit(device.taints);
    visit(device.binds_to_node);
    visit(device.binding_conditions);
    visit(device.binding_failure_conditions);
    visit(device.allow_multiple_allocations);
    for (auto& [name, capacity] : device.capacity) visit(capacity.request_policy);
  }
};
constexpr auto kAlphaDevices = [](auto& spec, const auto& visit) {
  for (auto& device : spec.devices) {
    visit(device.node_allocatable_resource_mappings);
    for (auto& [name, attribute] : device.attributes) {
      visit(attribute.bools);
      visit(attribute.ints);
      visit(attribute.strings);
      visit(attribute.versions);
    }
  }
};
constexpr auto kExtendedResource = [](auto& spec, const auto& visit) { visit(spec.extended_resource_name); };

// Others

constexpr auto kNodeHints = [](auto& slice, const auto& visit) {
  for (auto& endpoint : slice.endpoints) {
    if (endpoint.hints) visit(endpoint.hints->for_nodes);
  }
};
constexpr auto kTerminatingReplicas = [](auto& status, const auto& visit) { visit(status.terminating_replicas); };
constexpr auto kTolerance = [](auto& spec, const auto& visit) {
  if (spec.behavior && spec.behavior->scale_up) visit(spec.behavior->scale_up->tolerance);
  if (spec.behavior && spec.behavior->scale_down) visit(spec.behavior->scale_down->tolerance);
};
constexpr auto kAllocatablePeriod = [](auto& spec, const auto& visit) {
  visit(spec.node_allocatable_update_period_seconds);
};
constexpr auto kTokensInSecrets = [](auto& spec, const auto& visit) { visit(spec.service_account_token_in_secrets); };
constexpr auto kRequiredDriver = [](auto& spec, const auto& visit) { visit(spec.prevent_pod_scheduling_if_missing); };
constexpr auto kDeclaredFeatures = [](auto& status, const auto& visit) { visit(status.declared_features); };
constexpr auto kErrorCodes = [](auto& status, const auto& visit) {
  if (status.attach_error) visit(status.attach_error->error_code);
  if (status.detach_error) visit(status.detach_error->error_code);
};

/// The old form of an endpoint's place, which version v1 only shows. It stays while the endpoints do.
void drop_topology(discoveryv1::EndpointSlice& slice, const discoveryv1::EndpointSlice* old) {
  const auto same = [](const discoveryv1::Endpoint& a, const discoveryv1::Endpoint& b) {
    return validation::semantic_equal(a, b);
  };
  if (old != nullptr && std::ranges::equal(slice.endpoints, old->endpoints, same)) return;
  for (auto& endpoint : slice.endpoints) endpoint.deprecated_topology.clear();
}

constexpr auto kCoordinatedElection = [](auto& spec, const auto& visit) {
  visit(spec.strategy);
  visit(spec.preferred_holder);
};
constexpr auto kMaxUnavailable = [](auto& spec, const auto& visit) {
  if (spec.update_strategy.rolling_update) visit(spec.update_strategy.rolling_update->max_unavailable);
};
constexpr auto kDynamicConfig = [](auto& node, const auto& visit) {
  visit(node.spec.config_source);
  visit(node.status.config);
};
constexpr auto kNodeFeatures = [](auto& node, const auto& visit) { visit(node.status.features); };

/// Calls `apply(part, old part or null)` if the object is a T.
template <typename T, typename Part, typename Apply>
void with(Object& object, const Object* old, const Part& part, const Apply& apply) {
  T* typed = object.as<T>();
  if (typed == nullptr) return;
  apply(part(*typed), old != nullptr ? &part(*old->as<T>()) : nullptr);
}

constexpr auto kWhole = [](auto& object) -> auto& { return object; };
constexpr auto kSpec = [](auto& object) -> auto& { return object.spec; };
constexpr auto kStatus = [](auto& object) -> auto& { return object.status; };
constexpr auto kPod = [](auto& object) -> auto& { return object.spec.template_.spec; };

}  // namespace

void drop_disabled_fields(Object& object, const Object* old, Level level) {
  const auto of_pod = [level](corev1::PodSpec& spec, const corev1::PodSpec* before) {
    drop_pod_fields(spec, before, level);
  };
  with<corev1::Pod>(object, old, kSpec, of_pod);
  with<corev1::Pod>(object, old, kStatus,
                    [level](auto& status, const auto* before) { drop_pod_status_fields(status, before, level); });
  with<appsv1::Deployment>(object, old, kPod, of_pod);
  with<appsv1::ReplicaSet>(object, old, kPod, of_pod);
  with<appsv1::DaemonSet>(object, old, kPod, of_pod);
  with<appsv1::StatefulSet>(object, old, kPod, of_pod);
  with<batchv1::Job>(object, old, kPod, of_pod);
  with<batchv1::CronJob>(
      object, old, [](auto& cron_job) -> auto& { return cron_job.spec.job_template.spec.template_.spec; }, of_pod);
  with<corev1::PodTemplate>(
      object, old, [](auto& pod) -> auto& { return pod.template_.spec; }, of_pod);
  if (auto* controller = object.as<corev1::ReplicationController>();
      controller != nullptr && controller->spec.template_) {
    const auto* before = old != nullptr ? old->as<corev1::ReplicationController>() : nullptr;
    of_pod(controller->spec.template_->spec,
           before != nullptr && before->spec.template_ ? &before->spec.template_->spec : nullptr);
  }
  with<corev1::PersistentVolumeClaim>(object, old, kSpec, drop_claim_fields);
  auto drop_one = [](const auto& feature) {
    return [&feature](auto& spec, const auto* before) { drop(spec, before, feature); };
  };
  if (!level.has(Feature::kVolumeAttributesClass)) {
    with<corev1::PersistentVolumeClaim>(object, old, kSpec, drop_one(kVolumeAttributes));
    with<corev1::PersistentVolumeClaim>(object, old, kWhole, drop_one(kCurrentAttributes));
    with<corev1::PersistentVolume>(object, old, kSpec, drop_one(kVolumeAttributes));
  }
  if (!level.has(Feature::kPreferSameNode)) with<discoveryv1::EndpointSlice>(object, old, kWhole, drop_one(kNodeHints));
  with<discoveryv1::EndpointSlice>(object, old, kWhole, drop_topology);
  if (!level.has(Feature::kDeviceExtensions)) {
    with<resourcev1::ResourceClaim>(object, old, kSpec, drop_one(kNewerRequests));
    with<resourcev1::ResourceClaim>(object, old, kStatus, drop_one(kNewerResults));
    with<resourcev1::ResourceClaimTemplate>(
        object, old, [](auto& each) -> auto& { return each.spec.spec; }, drop_one(kNewerRequests));
    with<resourcev1::ResourceSlice>(object, old, kSpec, drop_one(kNewerDevices));
    with<resourcev1::DeviceClass>(object, old, kSpec, drop_one(kExtendedResource));
  }
  with<resourcev1::ResourceSlice>(object, old, kSpec, drop_one(kAlphaDevices));
  if (!level.has(Feature::kTerminatingReplicas)) {
    with<appsv1::Deployment>(object, old, kStatus, drop_one(kTerminatingReplicas));
    with<appsv1::ReplicaSet>(object, old, kStatus, drop_one(kTerminatingReplicas));
  }
  if (!level.has(Feature::kAutoscalerTolerance))
    with<autoscalingv2::HorizontalPodAutoscaler>(object, old, kSpec, drop_one(kTolerance));
  if (!level.has(Feature::kMutableVolumeLimit)) {
    with<storagev1::CSIDriver>(object, old, kSpec, drop_one(kAllocatablePeriod));
    with<storagev1::VolumeAttachment>(object, old, kStatus, drop_one(kErrorCodes));
  }
  if (!level.has(Feature::kCsiTokensInSecrets))
    with<storagev1::CSIDriver>(object, old, kSpec, drop_one(kTokensInSecrets));
  with<storagev1::CSIDriver>(object, old, kSpec, drop_one(kRequiredDriver));
  if (!level.has(Feature::kNodeDeclaredFeatures)) with<corev1::Node>(object, old, kStatus, drop_one(kDeclaredFeatures));
  if (!level.has(Feature::kDefinitionObservedGeneration))
    with<apiextensionsv1::CustomResourceDefinition>(object, old, kStatus, drop_one(kObservedGeneration));
  with<coordinationv1::Lease>(object, old, kSpec, drop_one(kCoordinatedElection));
  with<appsv1::StatefulSet>(object, old, kSpec, drop_one(kMaxUnavailable));
  with<corev1::Node>(object, old, kWhole, drop_one(kDynamicConfig));
  // A kubelet may report them in a status, but not create its node with them.
  if (old == nullptr && !level.has(Feature::kSupplementalGroupsPolicy))
    with<corev1::Node>(object, old, kWhole, drop_one(kNodeFeatures));
}

}  // namespace trireme::apiserver::strategy
