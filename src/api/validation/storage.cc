// Persistent volumes and claims, storage classes, CSI drivers and nodes, volume attachments.

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "api/codec.h"
#include "api/types/storagev1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "api/validation/resources.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"
#include "api/volumes.h"

namespace trireme::api::validation {
namespace {

constexpr std::string_view kAccessModes[] = {"ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"};
constexpr size_t kMaxParameters = 512;
constexpr size_t kMaxParameterBytes = 256 * 1024;

void check_access_modes(const std::vector<std::string>& modes, const Path& at, ErrorList& errors) {
  bool once_pod = false;
  bool other = false;
  for (const auto& mode : modes) {
    const bool known = Supported(kAccessModes).contains(mode);
    if (!known) errors.not_supported(at, mode, kAccessModes);
    (mode == "ReadWriteOncePod" ? once_pod : other) |= known;
  }
  if (once_pod && other) errors.forbidden(at, "may not use ReadWriteOncePod with other access modes");
}

void check_volume_mode(const Box<std::string>& mode, const Path& at, ErrorList& errors) {
  if (mode && *mode != "Block" && *mode != "Filesystem") {
    errors.not_supported(at, *mode, {"Block", "Filesystem"});
  }
}

/// `any_group`: the apiGroup may be written as it likes.
template <typename Reference>
void check_data_source(const Reference& source, bool any_group, const Path& at, ErrorList& errors) {
  if (source.name.empty()) errors.required(at.child("name"));
  if (source.kind.empty()) errors.required(at.child("kind"));
  const std::string group = source.api_group.value_or("");
  if (group.empty() && source.kind != "PersistentVolumeClaim") {
    errors.invalid(at, source.kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
  }
  if (!group.empty() && !any_group) check_dns_subdomain(group, at.child("apiGroup"), errors);
}

/// `inline_in_attachment`: the volume of a VolumeAttachment that has no PersistentVolume.
void check_volume_spec(const corev1::PersistentVolumeSpec& spec, std::string_view name, bool inline_in_attachment,
                       const Path& at, ErrorList& errors) {
  const auto only_outside = [&](bool present, std::string_view field) {
    if (present) errors.forbidden(at.child(field), "may not be specified in the context of inline volumes");
  };
  const Path capacity = at.child("capacity");
  const std::string& policy = spec.persistent_volume_reclaim_policy;
  const Path policy_path = at.child("persistentVolumeReclaimPolicy");
  if (spec.access_modes.empty()) errors.required(at.child("accessModes"));
  check_access_modes(spec.access_modes, at.child("accessModes"), errors);
  if (inline_in_attachment) {
    only_outside(spec.claim_ref.has_value(), "claimRef");
    only_outside(!spec.capacity.empty(), "capacity");
    only_outside(spec.node_affinity.has_value(), "nodeAffinity");
    only_outside(!spec.storage_class_name.empty(), "storageClassName");
    if (!spec.persistent_volume_source.csi) {
      errors.required(at.child("csi"), "has to be specified in the context of inline volumes");
    }
    if (!policy.empty() && policy != "Retain") {
      errors.forbidden(policy_path, "may only be Retain in the context of inline volumes");
    }
    if (spec.volume_mode && *spec.volume_mode != "Filesystem") {
      errors.forbidden(at.child("volumeMode"),
                       "may not specify volumeMode other than Filesystem in the context of inline volumes");
    }
  } else {
    if (spec.capacity.empty()) errors.required(capacity);
    if (!spec.capacity.contains("storage") || spec.capacity.size() > 1) {
      errors.not_supported(capacity, shown_json(spec.capacity), {"storage"});
    }
    for (const auto& [resource, quantity] : spec.capacity) {
      if (quantity.sign() < 0) {
        errors.invalid(capacity.key(resource), int64_t{quantity.value()}, "must be a valid resource quantity");
      }
      check_positive(quantity, capacity.key(resource), errors);
    }
    if (!policy.empty()) errors.check_enum(policy_path, policy, {"Delete", "Recycle", "Retain"});
    if (spec.node_affinity) {
      const Path path = at.child("nodeAffinity", "required");
      if (spec.node_affinity->required) {
        check_node_selector(*spec.node_affinity->required, path, errors);
      } else {
        errors.required(path, "must specify required node constraints");
      }
    }
    if (!spec.storage_class_name.empty()) {
      check_name(NameRule::kSubdomain, spec.storage_class_name, at.child("storageClassName"), errors);
    }
    check_volume_mode(spec.volume_mode, at.child("volumeMode"), errors);
  }
  const bool has_affinity = spec.node_affinity.has_value() && !inline_in_attachment;
  check_persistent_volume_source(spec.persistent_volume_source, name, has_affinity, at, errors);
  if (const auto& host = spec.persistent_volume_source.host_path;
      host && policy == "Recycle" && std::filesystem::path(host->path).lexically_normal() == "/") {
    errors.forbidden(policy_path, "may not be 'recycle' for a hostPath mount of '/'");
  }
  if (!spec.volume_attributes_class_name || inline_in_attachment) return;
  const Path attributes = at.child("volumeAttributesClassName");
  if (spec.volume_attributes_class_name->empty()) {
    errors.required(attributes, "an empty string is disallowed");
  } else {
    check_name(NameRule::kSubdomain, *spec.volume_attributes_class_name, attributes, errors);
  }
  if (!spec.persistent_volume_source.csi) {
    errors.required(at.child("csi"), "has to be specified when using volumeAttributesClassName");
  }
}

void volume_create(const corev1::PersistentVolume& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_volume_spec(object.spec, object.metadata.name, false, Path("spec"), errors);
  const auto& source = object.spec.persistent_volume_source;
  const bool takes_annotation = source.gce_persistent_disk || source.aws_elastic_block_store || source.glusterfs ||
                                source.nfs || source.rbd || source.quobyte || source.iscsi || source.cinder ||
                                source.cephfs || source.azure_file || source.vsphere_volume || source.azure_disk ||
                                source.photon_persistent_disk;
  if (!takes_annotation && object.metadata.annotations.contains(kBetaMountOptions)) {
    errors.forbidden(Path("metadata.annotations").child(kBetaMountOptions),
                     "may not specify mount options for this volume type");
  }
}

/// The label that took the place of a beta one; empty for other labels.
std::string_view stable_label(std::string_view label) {
  constexpr std::pair<std::string_view, std::string_view> kLabels[] = {
      {"failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"},
      {"failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"},
      {"beta.kubernetes.io/os", "kubernetes.io/os"},
      {"beta.kubernetes.io/arch", "kubernetes.io/arch"},
      {"beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"}};
  const auto found = std::ranges::find(kLabels, label, &std::pair<std::string_view, std::string_view>::first);
  return found == std::end(kLabels) ? std::string_view() : found->second;
}

/// Whether both name the same nodes, when beta labels count as those that took their place.
bool same_but_for_beta_labels(const Box<corev1::VolumeNodeAffinity>& updated, corev1::VolumeNodeAffinity old) {
  if (!updated) return false;
  if (updated->required && old.required) {
    const auto& terms = updated->required->node_selector_terms;
    auto& old_terms = old.required->node_selector_terms;
    for (size_t t = 0; t < std::min(terms.size(), old_terms.size()); ++t) {
      const auto& now = terms[t].match_expressions;
      auto& before = old_terms[t].match_expressions;
      for (size_t i = 0; i < std::min(now.size(), before.size()); ++i) {
        if (stable_label(before[i].key) == now[i].key) before[i].key = now[i].key;
      }
    }
  }
  return semantic_equal(*updated, old);
}

void volume_update(const corev1::PersistentVolume& updated, const corev1::PersistentVolume& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  volume_create(updated, errors);
  corev1::PersistentVolumeSource source = updated.spec.persistent_volume_source;
  const auto& before = old.spec.persistent_volume_source;
  if (source.csi && before.csi && !before.csi->controller_expand_secret_ref) {
    source.csi->controller_expand_secret_ref.reset();
  }
  if (!semantic_equal(source, before)) {
    errors.forbidden(Path("spec.persistentvolumesource"),
                     "spec.persistentvolumesource is immutable after creation\n" +
                         describe_changes(type_info<corev1::PersistentVolumeSource>(), &before, &source));
  }
  check_immutable(updated.spec.volume_mode, old.spec.volume_mode, Path("volumeMode"), errors,
                  BadValue(updated.spec.volume_mode.value_or("")));
  if (old.spec.node_affinity && !same_but_for_beta_labels(updated.spec.node_affinity, *old.spec.node_affinity)) {
    errors.invalid(Path("nodeAffinity"), shown_json(updated.spec.node_affinity),
                   "field is immutable, except for updating from beta label to GA");
  }
  if (old.spec.volume_attributes_class_name && !updated.spec.volume_attributes_class_name)
    errors.forbidden(Path("spec.volumeAttributesClassName"), "update from non-nil value to nil is forbidden");
}

void volume_status(const corev1::PersistentVolume& updated, const corev1::PersistentVolume& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
}

void claim_create(const corev1::PersistentVolumeClaim& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  check_claim_spec(object.spec, Path("spec"), errors);
}

void claim_update(const corev1::PersistentVolumeClaim& updated, const corev1::PersistentVolumeClaim& old,
                  ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_object_meta(updated.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  // Claims from before groups were checked can still be changed.
  const bool had_group = (old.spec.data_source && old.spec.data_source->api_group) ||
                         (old.spec.data_source_ref && old.spec.data_source_ref->api_group);
  check_claim_spec(updated.spec, Path("spec"), errors, had_group);
  corev1::PersistentVolumeClaimSpec now = updated.spec;
  corev1::PersistentVolumeClaimSpec before = old.spec;
  // The controller binds a claim by naming its volume, once.
  if (before.volume_name.empty()) before.volume_name = now.volume_name;
  const std::string now_class = updated.metadata.annotations.get(kBetaStorageClass);
  const std::string before_class = old.metadata.annotations.get(kBetaStorageClass);
  const bool from_annotation = !before_class.empty() && !before.storage_class_name && now.storage_class_name &&
                               *now.storage_class_name == before_class &&
                               (now_class.empty() || now_class == before_class);
  if (from_annotation) {
    now.storage_class_name.reset();
  } else {
    check_immutable(now_class, before_class, Path("metadata.annotations").child(kBetaStorageClass), errors);
    if (now.storage_class_name && !before.storage_class_name &&
        (before_class.empty() || *now.storage_class_name == before_class)) {
      now.storage_class_name = before.storage_class_name;
    }
  }
  if (updated.status.phase == "Bound") {
    if (const auto size = before.resources.requests.find("storage"); size != before.resources.requests.end()) {
      now.resources.requests["storage"] = size->second;
    }
    now.volume_attributes_class_name = before.volume_attributes_class_name;
  }
  if (!semantic_equal(now, before)) {
    errors.forbidden(Path("spec"),
                     "spec is immutable after creation except resources.requests and volumeAttributesClassName for "
                     "bound claims\n" +
                         describe_changes(type_info<corev1::PersistentVolumeClaimSpec>(), &before, &now));
  }
  const Quantity new_size = updated.spec.resources.requests.get("storage");
  if (new_size < old.spec.resources.requests.get("storage") && new_size <= old.status.capacity.get("storage")) {
    // Shrinking an expansion that failed is allowed, down to what was provisioned (KEP-1790).
    errors.forbidden(Path("spec.resources.requests.storage"), "field can not be less than status.capacity");
  }
  check_immutable(updated.spec.volume_mode, old.spec.volume_mode, Path("volumeMode"), errors,
                  BadValue(updated.spec.volume_mode.value_or("")));
  const auto& wanted = updated.spec.volume_attributes_class_name;
  if (wanted != old.spec.volume_attributes_class_name && old.status.current_volume_attributes_class_name &&
      wanted.value_or("").empty()) {
    errors.forbidden(Path("spec.volumeAttributesClassName"),
                     fmt::format("update to {} is forbidden when status.currentVolumeAttributesClassName is not nil",
                                 wanted ? "empty string" : "nil"));
  }
}

void claim_status(const corev1::PersistentVolumeClaim& updated, const corev1::PersistentVolumeClaim& old,
                  ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  if (updated.spec.access_modes.empty()) errors.required(Path("Spec.accessModes"));
  for (const auto& [name, quantity] : updated.status.capacity) {
    if (quantity.sign() < 0) {
      errors.invalid(Path("status.capacity").key(name), int64_t{quantity.value()}, "must be a valid resource quantity");
    }
  }
  // Of the resources without a prefix only storage can be resized.
  auto check_resized = [&](const std::string& name, const Path& at) {
    const size_t before = errors.size();
    check_qualified_name(name, at, errors);
    const bool native = !name.contains('/') || name.contains("kubernetes.io/");
    if (errors.size() == before && native && name != "storage") errors.not_supported(at, name, {"storage"});
    return errors.size() == before;
  };
  const Path statuses("status.allocatedResourceStatuses");
  for (const auto& [name, status] : updated.status.allocated_resource_statuses) {
    static constexpr std::string_view kStatuses[] = {"ControllerResizeInProgress", "ControllerResizeInfeasible",
                                                     "NodeResizeInProgress", "NodeResizeInfeasible",
                                                     "NodeResizePending"};
    check_resized(name, statuses);
    if (!Supported(kStatuses).contains(status)) errors.not_supported(statuses, name, kStatuses);
  }
  const Path allocated("status.allocatedResources");
  for (const auto& [name, quantity] : updated.status.allocated_resources) {
    if (!check_resized(name, allocated)) continue;
    if (quantity.sign() < 0)
      errors.invalid(allocated.key(name), int64_t{quantity.value()}, "must be a valid resource quantity");
  }
}

/// The values that a term allows, by label key.
using Topology = std::map<std::string_view, std::set<std::string_view>>;

void check_provisioner(std::string_view name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at);
  std::string lowered(name);
  std::transform(lowered.begin(), lowered.end(), lowered.begin(),
                 [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  check_qualified_name(lowered, at, errors);
}

void check_driver_parameters(const Map<std::string>& parameters, ErrorList& errors) {
  const Path at("parameters");
  if (parameters.size() > kMaxParameters) return errors.too_long(at, kMaxParameters);
  size_t size = 0;
  for (const auto& [key, value] : parameters) {
    if (key.empty()) errors.invalid(at, key, "field can not be empty.");
    size += key.size() + value.size();
  }
  if (size > kMaxParameterBytes) errors.too_long(at, kMaxParameterBytes);
}

void attributes_class_create(const storagev1::VolumeAttributesClass& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_provisioner(object.driver_name, Path("driverName"), errors);
  if (object.parameters.empty()) errors.required(Path("parameters"), "must contain at least one key/value pair");
  check_driver_parameters(object.parameters, errors);
}

void attributes_class_update(const storagev1::VolumeAttributesClass& updated,
                             const storagev1::VolumeAttributesClass& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  if (updated.driver_name != old.driver_name)
    errors.forbidden(Path("driverName"), "updates to driverName are forbidden.");
  if (updated.parameters != old.parameters)
    errors.forbidden(Path("parameters"), "updates to parameters are forbidden.");
  attributes_class_create(updated, errors);
}

void storage_class_create(const storagev1::StorageClass& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_provisioner(object.provisioner, Path("provisioner"), errors);
  check_driver_parameters(object.parameters, errors);
  if (object.reclaim_policy && !object.reclaim_policy->empty()) {
    check_listed(*object.reclaim_policy, {"Delete", "Retain"}, Path("reclaimPolicy"), errors);
  }
  if (!object.volume_binding_mode) {
    errors.required(Path("volumeBindingMode"));
  } else {
    check_listed(*object.volume_binding_mode, {"Immediate", "WaitForFirstConsumer"}, Path("volumeBindingMode"), errors);
  }
  std::map<Topology, size_t> occurrences;
  for (size_t t = 0; t < object.allowed_topologies.size() && !errors.truncated(); ++t) {
    const Path path = Path("allowedTopologies").index(t).child("matchLabelExpressions");
    Topology topology;
    const auto& expressions = object.allowed_topologies[t].match_label_expressions;
    for (size_t i = 0; i < expressions.size(); ++i) {
      const Path values = path.index(i).child("values");
      if (expressions[i].values.empty()) errors.required(values);
      std::set<std::string_view> seen;
      for (size_t v = 0; v < expressions[i].values.size(); ++v) {
        if (!seen.insert(expressions[i].values[v]).second) errors.duplicate(values.index(v), expressions[i].values[v]);
      }
      check_qualified_name(expressions[i].key, path.index(i).child("key"), errors);
      if (!topology.insert_or_assign(expressions[i].key, std::move(seen)).second) {
        errors.duplicate(path.index(i).child("key"), expressions[i].key);
      }
    }
    size_t repeated = occurrences[std::move(topology)]++;
    // A term without expressions counts as a repetition of the others, whatever they are.
    if (expressions.empty()) repeated += object.allowed_topologies.size();
    for (; repeated > 0; --repeated) errors.duplicate(path, "");
  }
}

void storage_class_update(const storagev1::StorageClass& updated, const storagev1::StorageClass& old,
                          ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  const auto refuse_change = [&](const char* name, const BadValue& value) {
    if (errors.level().has(Feature::kRewordedErrors)) return errors.invalid(Path(name), value, "field is immutable");
    errors.forbidden(Path(name), fmt::format("updates to {} are forbidden.", name));
  };
  if (!(updated.parameters == old.parameters)) refuse_change("parameters", shown_json(updated.parameters));
  if (updated.provisioner != old.provisioner) refuse_change("provisioner", updated.provisioner);
  if (updated.reclaim_policy != old.reclaim_policy) refuse_change("reclaimPolicy", updated.reclaim_policy.value_or(""));
  check_immutable(updated.volume_binding_mode, old.volume_binding_mode, Path("volumeBindingMode"), errors,
                  BadValue(updated.volume_binding_mode.value_or("")));
  storage_class_create(updated, errors);
}

void driver_spec(const storagev1::CSIDriverSpec& spec, ErrorList& errors) {
  const Path at("spec");
  if (!spec.attach_required) errors.required(at.child("attachedRequired"));
  if (!spec.pod_info_on_mount) errors.required(at.child("podInfoOnMount"));
  if (!spec.storage_capacity) errors.required(at.child("storageCapacity"));
  if (!spec.fs_group_policy) {
    errors.required(at.child("fsGroupPolicy"));
  } else {
    check_listed(*spec.fs_group_policy, {"File", "None", "ReadWriteOnceWithFSType"}, at.child("fsGroupPolicy"), errors);
  }
  std::set<std::string_view> audiences;
  for (size_t i = 0; i < spec.token_requests.size(); ++i) {
    const Path path = at.child("tokenRequests").index(i);
    if (!audiences.insert(spec.token_requests[i].audience).second) {
      errors.duplicate(path.child("audience"), spec.token_requests[i].audience);
      continue;
    }
    if (const auto& seconds = spec.token_requests[i].expiration_seconds) {
      if (*seconds < 600) {
        errors.invalid(path.child("expirationSeconds"), *seconds, "may not specify a duration less than 10 minutes");
      }
      if (*seconds > (int64_t{1} << 32)) {
        errors.invalid(path.child("expirationSeconds"), *seconds,
                       "may not specify a duration larger than 2^32 seconds");
      }
    }
  }
  for (const auto& mode : spec.volume_lifecycle_modes) {
    check_listed(mode, {"Persistent", "Ephemeral"}, at.child("volumeLifecycleModes"), errors);
  }
  if (!spec.se_linux_mount) errors.required(at.child("seLinuxMount"));
  if (const auto& period = spec.node_allocatable_update_period_seconds; period && *period < 10) {
    errors.invalid(at.child("nodeAllocatableUpdatePeriodSeconds"), *period,
                   "must be greater than or equal to 10 seconds");
  }
  if (spec.service_account_token_in_secrets && spec.token_requests.empty()) {
    errors.invalid(at.child("serviceAccountTokenInSecrets"), spec.service_account_token_in_secrets,
                   "serviceAccountTokenInSecrets is set but no tokenRequests are specified");
  }
}

void driver_create(const storagev1::CSIDriver& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  driver_spec(object.spec, errors);
}

void driver_update(const storagev1::CSIDriver& updated, const storagev1::CSIDriver& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  driver_spec(updated.spec, errors);
  const auto attach = updated.spec.attach_required;
  check_immutable(attach, old.spec.attach_required, Path("spec.attachedRequired"), errors);
  check_immutable(updated.spec.volume_lifecycle_modes, old.spec.volume_lifecycle_modes,
                  Path("spec.volumeLifecycleModes"), errors);
}

void csi_node_create(const storagev1::CSINode& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  std::set<std::string_view> names;
  for (size_t i = 0; i < object.spec.drivers.size(); ++i) {
    const auto& driver = object.spec.drivers[i];
    const Path path = Path("spec.drivers").index(i);
    check_csi_driver_name(driver.name, path.child("name"), errors);
    if (driver.node_id.empty()) errors.required(path.child("nodeID"));
    if (driver.node_id.size() > 256)
      errors.invalid(path.child("nodeID"), driver.node_id, "must be 256 characters or less");
    if (driver.allocatable && driver.allocatable->count && *driver.allocatable->count < 0) {
      errors.invalid(path.child("allocatable", "count"), *driver.allocatable->count, kNotNegative);
    }
    if (!names.insert(driver.name).second) errors.duplicate(path.child("name"), driver.name);
    std::set<std::string_view> keys;
    for (size_t k = 0; k < driver.topology_keys.size(); ++k) {
      const std::string& key = driver.topology_keys[k];
      if (key.empty()) errors.required(path);
      if (!keys.insert(key).second) errors.duplicate(path, key);
      check_qualified_name(key, path, errors);
    }
  }
}

void csi_node_update(const storagev1::CSINode& updated, const storagev1::CSINode& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  csi_node_create(updated, errors);
  for (storagev1::CSINodeDriver before : old.spec.drivers) {
    for (const auto& now : updated.spec.drivers) {
      if (errors.level().has(Feature::kMutableVolumeLimit)) before.allocatable = now.allocatable;
      if (now.name == before.name && !semantic_equal(now, before)) {
        errors.invalid(Path("spec.drivers"), shown_json(now), kImmutable);
      }
    }
  }
}

void check_attachment(const storagev1::VolumeAttachment& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  const auto& spec = object.spec;
  const Path at("spec");
  if (spec.attacher.empty() && !errors.level().has(Feature::kRewordedErrors)) errors.required(at.child("attacher"));
  const auto& source = spec.source;
  if (!source.inline_volume_spec && !source.persistent_volume_name) {
    errors.required(at.child("source"), "must specify exactly one of inlineVolumeSpec and persistentVolumeName");
  }
  if (source.inline_volume_spec && source.persistent_volume_name) {
    errors.forbidden(at.child("source"), "must specify exactly one of inlineVolumeSpec and persistentVolumeName");
  }
  if (source.persistent_volume_name) {
    if (source.persistent_volume_name->empty() && !source.inline_volume_spec) {
      errors.required(at.child("source", "persistentVolumeName"), "must specify non empty persistentVolumeName");
    }
  } else if (source.inline_volume_spec) {
    check_volume_spec(*source.inline_volume_spec, "", true, at.child("source", "inlineVolumeSpec"), errors);
  }
  check_name(NameRule::kSubdomain, spec.node_name, at.child("nodeName"), errors);
}

void attachment_create(const storagev1::VolumeAttachment& object, ErrorList& errors) {
  check_attachment(object, errors);
  // Before 1.35 not on updates.
  check_csi_driver_name(object.spec.attacher, Path("spec.attacher"), errors);
  if (const auto& volume = object.spec.source.persistent_volume_name) {
    check_name(NameRule::kSubdomain, *volume, Path("spec.source.persistentVolumeName"), errors);
  }
}

void check_attachment_status(const storagev1::VolumeAttachmentStatus& status, ErrorList& errors) {
  constexpr size_t kMaxMessage = 1024;
  size_t bytes = 0;
  for (const auto& [key, value] : status.attachment_metadata) bytes += key.size() + value.size();
  if (bytes > kMaxParameterBytes) errors.too_long(Path("status.attachmentMetadata"), kMaxParameterBytes);
  const auto check_error = [&](const Box<storagev1::VolumeError>& error, const Path& at) {
    if (!error) return;
    if (error->message.size() > kMaxMessage) errors.too_long(at.child("message"), kMaxMessage);
    if (error->error_code.value_or(0) < 0)
      errors.invalid(at.child("errorCode"), *error->error_code, "must be between 0 and 2147483647, inclusive");
  };
  check_error(status.attach_error, Path("status.attachError"));
  check_error(status.detach_error, Path("status.detachError"));
}

void attachment_update(const storagev1::VolumeAttachment& updated, const storagev1::VolumeAttachment& old,
                       ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  errors.level().has(Feature::kRewordedErrors) ? attachment_create(updated, errors) : check_attachment(updated, errors);
  check_attachment_status(updated.status, errors);
  if (!semantic_equal(updated.spec, old.spec)) {
    errors.invalid(Path("spec"), shown_json(updated.spec), kImmutable);
  }
}

void capacity_create(const storagev1::CSIStorageCapacity& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  if (object.node_topology) check_selector(*object.node_topology, Path("nodeTopology"), errors);
  check_name(NameRule::kSubdomain, object.storage_class_name, Path("storageClassName"), errors);
  if (object.capacity) check_not_negative(*object.capacity, Path("capacity"), errors);
}

void capacity_update(const storagev1::CSIStorageCapacity& updated, const storagev1::CSIStorageCapacity& old,
                     ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  capacity_create(updated, errors);
  check_immutable(updated.storage_class_name, old.storage_class_name, Path("storageClassName"), errors);
  const bool same_topology = updated.node_topology.has_value() == old.node_topology.has_value() &&
                             (!updated.node_topology || semantic_equal(*updated.node_topology, *old.node_topology));
  if (!same_topology) errors.invalid(Path("nodeTopology"), shown_json(updated.node_topology), kImmutable);
}

}  // namespace

void check_claim_spec(const corev1::PersistentVolumeClaimSpec& spec, const Path& at, ErrorList& errors,
                      bool any_group) {
  if (spec.access_modes.empty()) errors.required(at.child("accessModes"), "at least 1 access mode is required");
  if (spec.selector) check_selector(*spec.selector, at.child("selector"), errors);
  check_access_modes(spec.access_modes, at.child("accessModes"), errors);
  const Path size_path = at.child("resources").key("storage");
  if (const auto size = spec.resources.requests.find("storage"); size == spec.resources.requests.end()) {
    errors.required(size_path);
  } else {
    check_positive(size->second, size_path, errors);
  }
  if (spec.storage_class_name && !spec.storage_class_name->empty()) {
    check_name(NameRule::kSubdomain, *spec.storage_class_name, at.child("storageClassName"), errors);
  }
  check_volume_mode(spec.volume_mode, at.child("volumeMode"), errors);
  if (spec.data_source) check_data_source(*spec.data_source, any_group, at.child("dataSource"), errors);
  if (spec.data_source_ref) {
    check_data_source(*spec.data_source_ref, any_group, at.child("dataSourceRef"), errors);
    const std::string other = spec.data_source_ref->namespace_.value_or("");
    if (!other.empty()) {
      check_name(NameRule::kLabel, other, at.child("dataSourceRef", "namespace"), errors);
      if (spec.data_source) {
        errors.invalid(at, at.child("dataSource").str(),
                       "may not be specified when dataSourceRef.namespace is specified");
      }
    } else if (spec.data_source && (spec.data_source->api_group != spec.data_source_ref->api_group ||
                                    spec.data_source->kind != spec.data_source_ref->kind ||
                                    spec.data_source->name != spec.data_source_ref->name)) {
      errors.invalid(at, at.child("dataSource").str(), "must match dataSourceRef");
    }
  }
  if (const auto& name = spec.volume_attributes_class_name; name && !name->empty()) {
    check_name(NameRule::kSubdomain, *name, at.child("volumeAttributesClassName"), errors);
  }
}

std::span<const KindRules> storage_rules() {
  static const KindRules kRules[] = {
      kind_rules<corev1::PersistentVolume, volume_create, volume_update, volume_status>(),
      kind_rules<corev1::PersistentVolumeClaim, claim_create, claim_update, claim_status>(),
      kind_rules<storagev1::StorageClass, storage_class_create, storage_class_update>(),
      kind_rules<storagev1::VolumeAttributesClass, attributes_class_create, attributes_class_update>(),
      kind_rules<storagev1::CSIDriver, driver_create, driver_update>(),
      kind_rules<storagev1::CSINode, csi_node_create, csi_node_update>(),
      kind_rules<storagev1::VolumeAttachment, attachment_create, attachment_update, attachment_update>(),
      kind_rules<storagev1::CSIStorageCapacity, capacity_create, capacity_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
