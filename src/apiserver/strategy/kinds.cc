#include "apiserver/strategy/kinds.h"

#include <algorithm>
#include <charconv>
#include <type_traits>

#include "api/types/apiextensionsv1.h"
#include "api/types/apiregistrationv1.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "api/types/certificatesv1.h"
#include "api/types/discoveryv1.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "api/validation/equal.h"
#include "api/value.h"
#include "apiserver/strategy/pods.h"
#include "apiserver/strategy/services.h"
#include "apiserver/watch/read_defaults.h"

namespace trireme::apiserver::strategy {
namespace {

using namespace api;  // NOLINT: every kind of every group appears here

constexpr std::string_view kTemplateGeneration = "deprecated.daemonset.template.generation";

// Namespaces and what belongs to them

/// The only kind that may be created without any name.
void create_limit_range(corev1::LimitRange& range, WallTime) {
  if (range.metadata.name.empty()) range.metadata.name = range.metadata.uid;
}

void create_namespace(corev1::Namespace& object, WallTime) {
  object.status.phase = corev1::kNamespaceActive;
  auto& finalizers = object.spec.finalizers;
  if (std::find(finalizers.begin(), finalizers.end(), corev1::kFinalizerKubernetes) == finalizers.end()) {
    finalizers.emplace_back(corev1::kFinalizerKubernetes);
  }
}

/// Finalizers go through the `finalize` subresource.
void update_namespace(corev1::Namespace& object, const corev1::Namespace& old, WallTime) {
  object.spec.finalizers = old.spec.finalizers;
}

// Service accounts

void clean_references(corev1::ServiceAccount& account) {
  for (auto& reference : account.secrets) {
    corev1::ObjectReference clean;
    clean.name = reference.name;
    reference = std::move(clean);
  }
}

void create_service_account(corev1::ServiceAccount& account, WallTime) { clean_references(account); }

void update_service_account(corev1::ServiceAccount& account, const corev1::ServiceAccount&, WallTime) {
  clean_references(account);
}

// Volumes and claims

void create_volume(corev1::PersistentVolume& volume, WallTime now) {
  volume.status.phase = corev1::kVolumePending;
  volume.status.last_phase_transition_time = Time(now);
}

void update_volume_status(corev1::PersistentVolume& volume, const corev1::PersistentVolume& old, WallTime now) {
  auto& since = volume.status.last_phase_transition_time;
  const auto& before = old.status.last_phase_transition_time;
  if (volume.status.phase == old.status.phase) {
    if (!since) since = before;
  } else if (!since || since == before) {
    since = Time(now);
  }
}

void create_claim(corev1::PersistentVolumeClaim& claim, WallTime) {
  claim.status.phase = corev1::kClaimPending;
  sync_data_sources(claim.spec);
}

void update_claim(corev1::PersistentVolumeClaim& claim, const corev1::PersistentVolumeClaim&, WallTime) {
  sync_data_sources(claim.spec);
}

/// A new driver has no generation; its changes are counted from then on.
void update_driver(storagev1::CSIDriver& driver, const storagev1::CSIDriver& old, WallTime) {
  if (!validation::semantic_equal(driver.spec, old.spec))
    driver.metadata.generation = Saturating(old.metadata.generation) + 1;
}

// Devices

/// A driver's report about a device is removed with the device's allocation.
void update_claim_status(resourcev1::ResourceClaim& claim, const resourcev1::ResourceClaim& old, WallTime) {
  std::erase_if(claim.status.devices, [&](const resourcev1::AllocatedDeviceStatus& device) {
    const auto has_device = [&](const Box<resourcev1::AllocationResult>& allocation) {
      return allocation && std::ranges::any_of(allocation->devices.results, [&](const auto& result) {
               return result.driver == device.driver && result.pool == device.pool && result.device == device.device &&
                      result.share_id == device.share_id;
             });
    };
    return has_device(old.status.allocation) && !has_device(claim.status.allocation);
  });
}

/// A taint counts from the time at which it was added.
void stamp_taints(resourcev1::ResourceSlice& slice, WallTime now) {
  for (resourcev1::Device& device : slice.spec.devices) {
    for (resourcev1::DeviceTaint& taint : device.taints) {
      if (!taint.time_added) taint.time_added = Time(now);
    }
  }
}

void update_slice(resourcev1::ResourceSlice& slice, const resourcev1::ResourceSlice&, WallTime now) {
  stamp_taints(slice, now);
}

// Workloads

/// By its labels a slice belongs to a service.
void update_endpoint_slice(discoveryv1::EndpointSlice& slice, const discoveryv1::EndpointSlice& old, WallTime) {
  if (!(slice.metadata.labels == old.metadata.labels))
    slice.metadata.generation = Saturating(old.metadata.generation) + 1;
}

/// Deployments count annotation changes too: rollbacks and hashes are kept there.
void update_deployment(appsv1::Deployment& deployment, const appsv1::Deployment& old, WallTime) {
  if (!(deployment.metadata.annotations == old.metadata.annotations)) {
    deployment.metadata.generation = Saturating(old.metadata.generation) + 1;
  }
}

void update_deployment_status(appsv1::Deployment& deployment, const appsv1::Deployment& old, WallTime) {
  deployment.metadata.labels = old.metadata.labels;
}

int64_t template_generation(const appsv1::DaemonSet& daemon_set) {
  int64_t generation = 0;
  const std::string text = daemon_set.metadata.annotations.get(kTemplateGeneration);
  std::from_chars(text.data(), text.data() + text.size(), generation);
  return generation;
}

/// One that is given stands: a set that is made anew can keep the pods of its predecessor.
void create_daemon_set(appsv1::DaemonSet& daemon_set, WallTime) {
  const int64_t generation = std::max<int64_t>(template_generation(daemon_set), 1);
  daemon_set.metadata.annotations[kTemplateGeneration] = std::to_string(generation);
}

void update_daemon_set(appsv1::DaemonSet& daemon_set, const appsv1::DaemonSet& old, WallTime) {
  Saturating generation = template_generation(old);
  if (!validation::semantic_equal(daemon_set.spec.template_, old.spec.template_)) ++generation;
  daemon_set.metadata.annotations[kTemplateGeneration] = std::to_string(generation);
}

/// The count belongs to the specification, although it is an annotation.
void update_daemon_set_status(appsv1::DaemonSet& daemon_set, const appsv1::DaemonSet& old, WallTime) {
  daemon_set.metadata.annotations[kTemplateGeneration] = std::to_string(template_generation(old));
}

/// A patch encodes the data again, with other escapes and another order. The revision's hash is that of the old text.
void update_revision(appsv1::ControllerRevision& revision, const appsv1::ControllerRevision& old, WallTime) {
  if (revision.data == old.data) return;
  const auto given = api::parse_value(revision.data.text);
  const auto stored = api::parse_value(old.data.text);
  if (given.ok() && stored.ok() && *given == *stored) revision.data = old.data;
}

/// Jobs always have the labels of their pods, if none of their own.
void update_job(batchv1::Job& job, const batchv1::Job&, WallTime) {
  if (job.metadata.labels.empty()) job.metadata.labels = job.spec.template_.metadata.labels;
}

void update_job_status(batchv1::Job& job, const batchv1::Job& old, WallTime) {
  if (job.metadata.labels.empty()) job.metadata.labels = old.spec.template_.metadata.labels;
}

/// Without a selector of its own a job selects its pods by its uid.
void create_job(batchv1::Job& job, WallTime) {
  if (job.spec.manual_selector.value_or(false)) return;
  auto& labels = job.spec.template_.metadata.labels;
  const std::pair<std::string_view, const std::string&> wanted[] = {{batchv1::kControllerUidLabel, job.metadata.uid},
                                                                    {"controller-uid", job.metadata.uid},
                                                                    {batchv1::kJobNameLabel, job.metadata.name},
                                                                    {"job-name", job.metadata.name}};
  // A job without labels has those that its template was given, and with them what is added here.
  const bool shared = job.metadata.labels.empty() && !labels.empty();
  // Labels that were given stand; validation refuses wrong ones.
  for (const auto& [key, value] : wanted) labels.emplace(key, value);
  if (shared) job.metadata.labels = labels;
  auto& selected = job.spec.selector.ensure().match_labels;
  selected.emplace(batchv1::kControllerUidLabel, job.metadata.uid);
}

// Custom resource definitions

/// A version that was ever the stored one stays listed until somebody migrates and removes it.
void add_stored_version(apiextensionsv1::CustomResourceDefinition& definition) {
  const auto& versions = definition.spec.versions;
  const auto storage = std::ranges::find_if(versions, [](const auto& version) { return version.storage; });
  auto& stored = definition.status.stored_versions;
  if (storage != versions.end() && std::ranges::find(stored, storage->name) == stored.end()) {
    stored.push_back(storage->name);
  }
}

void create_definition(apiextensionsv1::CustomResourceDefinition& definition, WallTime) {
  add_stored_version(definition);
}

void update_definition(apiextensionsv1::CustomResourceDefinition& definition,
                       const apiextensionsv1::CustomResourceDefinition&, WallTime) {
  add_stored_version(definition);
}

/// Each hook is a function or nullptr. (Told apart by type: GCC's sanitizers cannot compare addresses at compile time.)
void update_signing_request(certificatesv1::CertificateSigningRequest& updated,
                            const certificatesv1::CertificateSigningRequest& old, WallTime) {
  updated.spec = old.spec;
}

/// Whoever adds a condition may leave its times to the server.
void update_signing_request_status(certificatesv1::CertificateSigningRequest& updated,
                                   const certificatesv1::CertificateSigningRequest& old, WallTime now) {
  for (auto& condition : updated.status.conditions) {
    const auto same = std::ranges::find_if(old.status.conditions, [&](const auto& each) {
      return each.type == condition.type && each.status == condition.status;
    });
    if (condition.last_update_time.is_zero()) condition.last_update_time = api::Time(now);
    if (condition.last_transition_time.is_zero()) {
      condition.last_transition_time =
          same != old.status.conditions.end() ? same->last_transition_time : api::Time(now);
    }
  }
}

/// The condition of an APIService with a service is kept by aggregation::RemoteGroups.
void set_availability(apiregistrationv1::APIService& service, WallTime now) {
  if (service.spec.service) return;
  apiregistrationv1::APIServiceCondition condition;
  condition.type = apiregistrationv1::kAvailable;
  condition.status = apiregistrationv1::kConditionTrue;
  condition.reason = "Local";
  condition.message = "Local APIServices are always available";
  condition.last_transition_time = api::Time(now);
  auto& conditions = service.status.conditions;
  const auto old = std::ranges::find(conditions, condition.type, &apiregistrationv1::APIServiceCondition::type);
  if (old == conditions.end()) {
    conditions.push_back(std::move(condition));
  } else if (old->status != condition.status || old->reason != condition.reason) {
    *old = std::move(condition);
  }
}

void update_api_service(apiregistrationv1::APIService& updated, const apiregistrationv1::APIService&, WallTime now) {
  set_availability(updated, now);
}

template <typename T, auto Create, auto Update = nullptr, auto StatusUpdate = nullptr>
KindHooks hooks() {
  KindHooks result{&type_info<T>(), nullptr, nullptr, nullptr};
  if constexpr (!std::is_null_pointer_v<decltype(Create)>) {
    result.create = [](void* object, WallTime now) { Create(*static_cast<T*>(object), now); };
  }
  if constexpr (!std::is_null_pointer_v<decltype(Update)>) {
    result.update = [](void* updated, const void* old, WallTime now) {
      Update(*static_cast<T*>(updated), *static_cast<const T*>(old), now);
    };
  }
  if constexpr (!std::is_null_pointer_v<decltype(StatusUpdate)>) {
    result.status = [](void* updated, const void* old, WallTime now) {
      StatusUpdate(*static_cast<T*>(updated), *static_cast<const T*>(old), now);
    };
  }
  return result;
}

}  // namespace

std::span<const KindHooks> kind_hooks() {
  static const KindHooks kHooks[] = {
      hooks<corev1::Pod, nullptr, nullptr, prepare_pod_status>(),
      hooks<resourcev1::ResourceClaim, nullptr, nullptr, update_claim_status>(),
      hooks<resourcev1::ResourceSlice, stamp_taints, update_slice>(),
      hooks<corev1::Namespace, create_namespace, update_namespace>(),
      hooks<corev1::LimitRange, create_limit_range>(),
      hooks<corev1::Service, create_service, update_service>(),
      hooks<corev1::ServiceAccount, create_service_account, update_service_account>(),
      hooks<corev1::PersistentVolume, create_volume, nullptr, update_volume_status>(),
      hooks<corev1::PersistentVolumeClaim, create_claim, update_claim>(),
      hooks<storagev1::CSIDriver, nullptr, update_driver>(),
      hooks<discoveryv1::EndpointSlice, nullptr, update_endpoint_slice>(),
      hooks<appsv1::Deployment, nullptr, update_deployment, update_deployment_status>(),
      hooks<appsv1::DaemonSet, create_daemon_set, update_daemon_set, update_daemon_set_status>(),
      hooks<appsv1::ControllerRevision, nullptr, update_revision>(),
      hooks<batchv1::Job, create_job, update_job, update_job_status>(),
      hooks<certificatesv1::CertificateSigningRequest, nullptr, update_signing_request,
            update_signing_request_status>(),
      hooks<apiextensionsv1::CustomResourceDefinition, create_definition, update_definition>(),
      hooks<apiregistrationv1::APIService, set_availability, update_api_service>(),
  };
  return kHooks;
}

}  // namespace trireme::apiserver::strategy
