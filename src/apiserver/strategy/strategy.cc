#include "apiserver/strategy/strategy.h"

#include <algorithm>
#include <array>
#include <unordered_map>

#include "api/conditions.h"
#include "api/custom_resource.h"
#include "api/pod_phase.h"
#include "api/types/batchv1.h"
#include "api/types/certificatesv1.h"
#include "api/types/corev1.h"
#include "api/validation/equal.h"
#include "apiserver/strategy/disabled_fields.h"
#include "apiserver/strategy/kinds.h"
#include "apiserver/strategy/pods.h"

namespace trireme::apiserver::strategy {
namespace {

using api::FieldInfo;
using api::FieldKind;
using api::FieldShape;
using api::Object;
using api::TypeInfo;

/// What differs between kinds in ways that a table can say.
struct Traits {
  std::string_view api_version;
  std::string_view kind;
  bool generation = false;      ///< Counts changes of the specification; else it is what the creator says.
  bool counts_changes = true;   ///< False: the generation stays 1.
  bool counts_dropped = false;  ///< Counts changes of fields that are dropped, too.
  bool keeps_status = false;    ///< A create may bring a status (nodes).
  bool create_on_update = false;
  bool unconditional_update = true;
  /// What a status write leaves as it was in the metadata.
  enum class Kept { kNothing, kOwnership, kOwnershipAndDeletion, kAll } status_keeps = Kept::kNothing;
};

constexpr Traits kTraits[] = {
    {.api_version = "v1", .kind = "Node", .keeps_status = true},
    {.api_version = "v1", .kind = "Service", .create_on_update = true},
    {.api_version = "v1", .kind = "Endpoints", .create_on_update = true},
    {.api_version = "v1", .kind = "Event", .create_on_update = true},
    {.api_version = "events.k8s.io/v1", .kind = "Event", .create_on_update = true},
    {.api_version = "v1", .kind = "LimitRange", .create_on_update = true},
    {.api_version = "v1", .kind = "ReplicationController", .generation = true},
    {.api_version = "v1", .kind = "PodTemplate", .generation = true},
    {.api_version = "apps/v1", .kind = "Deployment", .generation = true},
    {.api_version = "apps/v1", .kind = "ReplicaSet", .generation = true},
    {.api_version = "apps/v1", .kind = "StatefulSet", .generation = true},
    {.api_version = "apps/v1", .kind = "DaemonSet", .generation = true},
    {.api_version = "batch/v1", .kind = "Job", .generation = true},
    {.api_version = "batch/v1", .kind = "CronJob", .generation = true},
    {.api_version = "networking.k8s.io/v1", .kind = "Ingress", .generation = true},
    {.api_version = "networking.k8s.io/v1", .kind = "IngressClass", .generation = true},
    {.api_version = "networking.k8s.io/v1", .kind = "NetworkPolicy", .generation = true},
    {.api_version = "resource.k8s.io/v1", .kind = "DeviceClass", .generation = true},
    {.api_version = "resource.k8s.io/v1", .kind = "ResourceSlice", .generation = true},
    {.api_version = "resource.k8s.io/v1", .kind = "ResourceClaim", .status_keeps = Traits::Kept::kOwnershipAndDeletion},
    {.api_version = "networking.k8s.io/v1",
     .kind = "ServiceCIDR",
     .keeps_status = true,
     .status_keeps = Traits::Kept::kOwnershipAndDeletion},
    {.api_version = "policy/v1", .kind = "PodDisruptionBudget", .generation = true, .unconditional_update = false},
    {.api_version = "scheduling.k8s.io/v1", .kind = "PriorityClass", .generation = true, .counts_changes = false},
    {.api_version = "discovery.k8s.io/v1", .kind = "EndpointSlice", .generation = true, .counts_dropped = true},
    {.api_version = "coordination.k8s.io/v1", .kind = "Lease", .create_on_update = true, .unconditional_update = false},
    {.api_version = "rbac.authorization.k8s.io/v1", .kind = "Role", .create_on_update = true},
    {.api_version = "rbac.authorization.k8s.io/v1", .kind = "RoleBinding", .create_on_update = true},
    {.api_version = "rbac.authorization.k8s.io/v1", .kind = "ClusterRole", .create_on_update = true},
    {.api_version = "rbac.authorization.k8s.io/v1", .kind = "ClusterRoleBinding", .create_on_update = true},
    {.api_version = "storage.k8s.io/v1", .kind = "CSIDriver", .unconditional_update = false},
    {.api_version = "storage.k8s.io/v1", .kind = "CSINode", .unconditional_update = false},
    {.api_version = "storage.k8s.io/v1", .kind = "CSIStorageCapacity", .unconditional_update = false},
    {.api_version = "storage.k8s.io/v1",
     .kind = "VolumeAttachment",
     .unconditional_update = false,
     .status_keeps = Traits::Kept::kOwnershipAndDeletion},
    {.api_version = "node.k8s.io/v1", .kind = "RuntimeClass", .create_on_update = true, .unconditional_update = false},
    {.api_version = "flowcontrol.apiserver.k8s.io/v1",
     .kind = "FlowSchema",
     .generation = true,
     .status_keeps = Traits::Kept::kAll},
    {.api_version = "flowcontrol.apiserver.k8s.io/v1",
     .kind = "PriorityLevelConfiguration",
     .generation = true,
     .status_keeps = Traits::Kept::kAll},
    {.api_version = "admissionregistration.k8s.io/v1",
     .kind = "ValidatingWebhookConfiguration",
     .generation = true,
     .unconditional_update = false},
    {.api_version = "admissionregistration.k8s.io/v1",
     .kind = "MutatingWebhookConfiguration",
     .generation = true,
     .unconditional_update = false},
    {.api_version = "admissionregistration.k8s.io/v1",
     .kind = "ValidatingAdmissionPolicy",
     .generation = true,
     .unconditional_update = false,
     .status_keeps = Traits::Kept::kOwnershipAndDeletion},
    {.api_version = "admissionregistration.k8s.io/v1",
     .kind = "ValidatingAdmissionPolicyBinding",
     .generation = true,
     .unconditional_update = false},
    {.api_version = "admissionregistration.k8s.io/v1",
     .kind = "MutatingAdmissionPolicy",
     .generation = true,
     .unconditional_update = false},
    {.api_version = "admissionregistration.k8s.io/v1",
     .kind = "MutatingAdmissionPolicyBinding",
     .generation = true,
     .unconditional_update = false},
    {.api_version = "apiextensions.k8s.io/v1",
     .kind = "CustomResourceDefinition",
     .generation = true,
     .unconditional_update = false},
    {.api_version = "apiregistration.k8s.io/v1",
     .kind = "APIService",
     .unconditional_update = false,
     .status_keeps = Traits::Kept::kOwnership},
};

/// Everything the strategy knows of one kind, looked up once.
struct Plan {
  Traits traits;
  const FieldInfo* status = nullptr;
  const KindHooks* hooks = nullptr;
};

const FieldInfo* field_named(const TypeInfo& type, std::string_view name) {
  const auto found =
      std::find_if(type.fields.begin(), type.fields.end(), [&](const FieldInfo& f) { return f.json_name == name; });
  return found == type.fields.end() ? nullptr : &*found;
}

const Plan& plan_of(const TypeInfo& type) {
  static const std::unordered_map<std::string, Traits> kByName = [] {
    std::unordered_map<std::string, Traits> by_name;
    for (const Traits& traits : kTraits) {
      by_name.emplace(std::string(traits.api_version) + "/" + std::string(traits.kind), traits);
    }
    return by_name;
  }();
  // Plans live as long as the process, one a kind; each thread fills its own table, so that no lock is needed.
  thread_local std::unordered_map<const TypeInfo*, Plan> plans;
  const auto [at, inserted] = plans.try_emplace(&type);
  if (!inserted) return at->second;
  Plan& plan = at->second;
  const auto traits = kByName.find(std::string(type.api_version) + "/" + std::string(type.kind));
  if (traits != kByName.end()) plan.traits = traits->second;
  const FieldInfo* status = field_named(type, "status");
  if (status != nullptr && status->kind == FieldKind::kStruct && status->shape == FieldShape::kPlain) {
    plan.status = status;
  }
  for (const KindHooks& hooks : kind_hooks()) {
    if (hooks.type == &type) plan.hooks = &hooks;
  }
  return plan;
}

void clear(Object& object, const FieldInfo& field) {
  void* place = api::member_at(object.data(), field);
  field.type->destroy(place);
  field.type->construct(place);
}

/// Whether anything but metadata and status changed.
bool specification_changed(const Object& updated, const Object& old) {
  const TypeInfo& type = updated.type();
  for (const FieldInfo& field : type.fields) {
    if (field.json_name == "metadata" || field.json_name == "status") continue;
    if (!api::validation::semantic_equal(api::with_only_field(type, field), updated.data(), old.data())) return true;
  }
  return false;
}

/// What no client may change in an object that exists.
void keep_system_metadata(Object& updated, const Object& old) {
  auto& meta = updated.metadata();
  const auto& before = old.metadata();
  meta.generation = before.generation;
  meta.self_link.clear();
  if (meta.uid.empty()) meta.uid = before.uid;
  meta.creation_timestamp = before.creation_timestamp;
  if (before.deletion_timestamp) meta.deletion_timestamp = before.deletion_timestamp;
  if (before.deletion_grace_period_seconds && !meta.deletion_grace_period_seconds) {
    meta.deletion_grace_period_seconds = before.deletion_grace_period_seconds;
  }
}

void prepare_status_update(Object& updated, const Object& old, const Plan& plan) {
  keep_system_metadata(updated, old);
  for (const FieldInfo& field : updated.type().fields) {
    if (field.json_name == "metadata" || &field == plan.status) continue;
    if (field.kind == FieldKind::kStruct && field.shape == FieldShape::kPlain) {
      field.type->copy(api::member_at(updated.data(), field), api::member_at(old.data(), field));
    }
  }
  const auto& before = old.metadata();
  auto& meta = updated.metadata();
  using Kept = Traits::Kept;
  if (plan.traits.status_keeps == Kept::kOwnershipAndDeletion) meta.deletion_timestamp = before.deletion_timestamp;
  if (plan.traits.status_keeps == Kept::kOwnership || plan.traits.status_keeps == Kept::kOwnershipAndDeletion) {
    meta.labels = before.labels;
    meta.annotations = before.annotations;
    meta.finalizers = before.finalizers;
    meta.owner_references = before.owner_references;
  } else if (plan.traits.status_keeps == Kept::kAll) {
    auto managed = updated.metadata().managed_fields;
    auto version = updated.metadata().resource_version;
    updated.metadata() = old.metadata();
    updated.metadata().managed_fields = std::move(managed);
    updated.metadata().resource_version = std::move(version);
  }
}

/// What /approval has decided stands, whatever a status says about it; validation refuses what it adds or leaves out.
void keep_decision(api::certificatesv1::CertificateSigningRequest& updated,
                   const api::certificatesv1::CertificateSigningRequest& old) {
  for (auto& condition : updated.status.conditions) {
    const bool decision = condition.type == api::certificatesv1::kCertificateApproved ||
                          condition.type == api::certificatesv1::kCertificateDenied;
    const auto* before = api::find_condition(old.status.conditions, condition.type);
    if (decision && before != nullptr) condition = *before;
  }
}

}  // namespace

void prepare_for_create(Object& object, WallTime now, api::Level level) {
  const Plan& plan = plan_of(object.type());
  auto& meta = object.metadata();
  meta.deletion_timestamp.reset();
  meta.deletion_grace_period_seconds.reset();
  meta.self_link.clear();
  meta.resource_version.clear();
  if (plan.traits.generation) meta.generation = 1;
  const bool wiped = object.type().kind == "ServiceCIDR" && level.has(api::Feature::kServiceCidrStatusWiping);
  if (plan.status != nullptr && (!plan.traits.keeps_status || wiped)) clear(object, *plan.status);
  drop_disabled_fields(object, nullptr, level);
  if (auto* pod = object.as<api::corev1::Pod>()) prepare_new_pod(*pod, now, level);
  if (plan.hooks != nullptr && plan.hooks->create != nullptr) plan.hooks->create(object.data(), now);
}

void complete_created(Object& object) {
  if (auto* ns = object.as<api::corev1::Namespace>()) {
    ns->metadata.labels["kubernetes.io/metadata.name"] = ns->metadata.name;
  } else if (auto* job = object.as<api::batchv1::Job>(); job != nullptr && job->metadata.labels.empty()) {
    // Upstream defaults once more when it reads what it has stored.
    job->metadata.labels = job->spec.template_.metadata.labels;
  }
}

void prepare_for_update(Object& updated, const Object& old, WallTime now, api::Level level) {
  const Plan& plan = plan_of(updated.type());
  keep_system_metadata(updated, old);
  if (plan.status != nullptr)
    plan.status->type->copy(api::member_at(updated.data(), *plan.status), api::member_at(old.data(), *plan.status));
  const bool asks_for_change = plan.traits.counts_dropped && specification_changed(updated, old);
  drop_disabled_fields(updated, &old, level);
  if (plan.hooks != nullptr && plan.hooks->update != nullptr) plan.hooks->update(updated.data(), old.data(), now);
  if (plan.traits.generation && plan.traits.counts_changes &&
      (asks_for_change || specification_changed(updated, old))) {
    updated.metadata().generation = Saturating(old.metadata().generation) + 1;
  }
  if (auto* pod = updated.as<api::corev1::Pod>()) count_generation(*pod, *old.as<api::corev1::Pod>(), level);
}

void prepare_for_subresource_update(Object& updated, const Object& old, std::string_view subresource, WallTime now,
                                    api::Level level) {
  const Plan& plan = plan_of(updated.type());
  auto* pod = updated.as<api::corev1::Pod>();
  auto* ns = updated.as<api::corev1::Namespace>();
  if (pod != nullptr && (subresource == "ephemeralcontainers" || subresource == "resize")) {
    const auto& before = *old.as<api::corev1::Pod>();
    keep_system_metadata(updated, old);
    subresource == "resize" ? prepare_resize(*pod, before, level) : prepare_ephemeral_containers(*pod, before);
    drop_disabled_fields(updated, &old, level);
    count_generation(*pod, before, level);
  } else if (ns != nullptr && subresource == "finalize") {
    keep_system_metadata(updated, old);
    ns->status = old.as<api::corev1::Namespace>()->status;
  } else if (subresource == "status" || subresource == "approval") {
    prepare_status_update(updated, old, plan);
    drop_disabled_fields(updated, &old, level);
    if (auto* request = updated.as<api::certificatesv1::CertificateSigningRequest>()) {
      const auto& before = *old.as<api::certificatesv1::CertificateSigningRequest>();
      if (subresource == "status") {
        keep_decision(*request, before);
      } else {
        request->status.certificate = before.status.certificate;  // Who decides does not issue.
      }
    }
    if (plan.hooks != nullptr && plan.hooks->status != nullptr) plan.hooks->status(updated.data(), old.data(), now);
  } else {
    prepare_for_update(updated, old, now, level);
  }
}

void record_requester(Object& object, const authn::UserInfo& user) {
  auto* request = object.as<api::certificatesv1::CertificateSigningRequest>();
  if (request == nullptr) return;
  request->spec.username = user.name;
  request->spec.uid = user.uid;
  request->spec.groups = user.groups;
  request->spec.extra.clear();
  for (const auto& [key, values] : user.extra) request->spec.extra.insert_or_assign(key, values);
}

bool allow_create_on_update(const TypeInfo& type) { return plan_of(type).traits.create_on_update; }

bool allow_unconditional_update(const TypeInfo& type) {
  return !api::is_custom(type) && plan_of(type).traits.unconditional_update;
}

std::optional<int64_t> grace_period(const Object& object, std::optional<int64_t> requested) {
  const auto* pod = object.as<api::corev1::Pod>();
  if (pod == nullptr) return std::nullopt;
  int64_t period = requested.value_or(pod->spec.termination_grace_period_seconds.value_or(0));
  const bool finished = api::is_finished(*pod);
  if (pod->spec.node_name.empty() || finished) period = 0;
  // A negative period asks for the shortest one that still tells the kubelet.
  return period < 0 ? 1 : period;
}

}  // namespace trireme::apiserver::strategy
