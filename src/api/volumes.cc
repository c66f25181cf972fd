#include "api/volumes.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "api/default_class.h"
#include "api/owners.h"
#include "api/selectors.h"

namespace trireme::api {

using corev1::PersistentVolume;
using corev1::PersistentVolumeClaim;

namespace {

constexpr std::string_view kStorage = "storage";
constexpr std::string_view kTrue = "true";

std::set<std::string> modes_of(const std::vector<std::string>& modes) { return {modes.begin(), modes.end()}; }

}  // namespace

bool has_annotation(const metav1::ObjectMeta& metadata, std::string_view name) {
  return metadata.annotations.contains(name);
}

bool has_finalizer(const metav1::ObjectMeta& metadata, std::string_view name) {
  return std::ranges::count(metadata.finalizers, name) > 0;
}

std::string class_of(const PersistentVolume& volume) {
  const auto beta = volume.metadata.annotations.find(kBetaStorageClass);
  return beta != volume.metadata.annotations.end() ? beta->second : volume.spec.storage_class_name;
}

std::string class_of(const PersistentVolumeClaim& claim) {
  const auto beta = claim.metadata.annotations.find(kBetaStorageClass);
  return beta != claim.metadata.annotations.end() ? beta->second : claim.spec.storage_class_name.value_or("");
}

bool names_class(const PersistentVolumeClaim& claim) {
  return claim.spec.storage_class_name || has_annotation(claim.metadata, kBetaStorageClass);
}

bool is_default_class(const storagev1::StorageClass& storage_class) {
  const auto& annotations = storage_class.metadata.annotations;
  return annotations.get(kIsDefaultClass) == kTrue || annotations.get(kBetaIsDefaultClass) == kTrue;
}

ClassPointer default_class(std::span<const ClassPointer> classes) {
  return find_default_class(classes, is_default_class);
}

bool delays_binding(const storagev1::StorageClass& storage_class) {
  return storage_class.volume_binding_mode == storagev1::kVolumeBindingWaitForFirstConsumer;
}

Quantity requested_storage(const PersistentVolumeClaim& claim) { return claim.spec.resources.requests.get(kStorage); }
Quantity storage_capacity(const PersistentVolume& volume) { return volume.spec.capacity.get(kStorage); }

std::string_view volume_mode(const Box<std::string>& mode) {
  return mode ? std::string_view(*mode) : corev1::kPersistentVolumeFilesystem;
}

bool access_modes_suffice(const PersistentVolume& volume, const PersistentVolumeClaim& claim) {
  return std::ranges::all_of(claim.spec.access_modes, [&](const std::string& mode) {
    return std::ranges::count(volume.spec.access_modes, mode) > 0;
  });
}

bool is_bound_to(const PersistentVolume& volume, const PersistentVolumeClaim& claim) {
  const auto& reference = volume.spec.claim_ref;
  return reference && reference->name == claim.metadata.name && reference->namespace_ == claim.metadata.namespace_ &&
         (reference->uid.empty() || reference->uid == claim.metadata.uid);
}

std::string mismatch(const PersistentVolume& volume, const PersistentVolumeClaim& claim) {
  if (volume.metadata.deletion_timestamp) {
    return fmt::format("the volume is marked for deletion \"{}\"", volume.metadata.name);
  }
  if (storage_capacity(volume).value() < requested_storage(claim).value()) return "requested PV is too small";
  if (class_of(volume) != class_of(claim)) return "storageClassName does not match";
  if (volume.spec.volume_attributes_class_name.value_or("") != claim.spec.volume_attributes_class_name.value_or("")) {
    return "volumeAttributesClassName does not match";
  }
  if (volume_mode(volume.spec.volume_mode) != volume_mode(claim.spec.volume_mode)) return "incompatible volumeMode";
  if (!access_modes_suffice(volume, claim)) return "incompatible accessMode";
  return {};
}

Result<VolumePointer> find_matching_volume(const PersistentVolumeClaim& claim, std::span<const VolumePointer> volumes,
                                           bool delayed, const VolumeFilter& usable) {
  LabelSelector selector;
  if (claim.spec.selector) {
    TRY_ASSIGN(selector, LabelSelector::from(*claim.spec.selector));
  }
  const Quantity requested = requested_storage(claim);
  const std::string wanted_class = class_of(claim);
  VolumePointer smallest;
  Quantity smallest_capacity;
  for (const VolumePointer& volume : volumes) {
    const bool reserved = is_bound_to(*volume, claim);
    if (volume->spec.claim_ref && !reserved) continue;
    const Quantity capacity = storage_capacity(*volume);
    if (smallest && !reserved && !(capacity < smallest_capacity)) continue;
    if (capacity < requested || volume->metadata.deletion_timestamp) continue;
    if (volume_mode(volume->spec.volume_mode) != volume_mode(claim.spec.volume_mode)) continue;
    if (volume->spec.volume_attributes_class_name.value_or("") != claim.spec.volume_attributes_class_name.value_or(""))
      continue;
    const bool can_be_used = !usable || usable(*volume);
    // Reserved for the claim: this one or none.
    if (reserved) return can_be_used ? volume : nullptr;
    if (!usable && delayed) continue;
    // A volume of another phase is about to be changed by the binder: a conflict is all that could come of it.
    if (volume->status.phase != corev1::kVolumeAvailable || !selector.matches(volume->metadata.labels)) continue;
    if (class_of(*volume) != wanted_class || !can_be_used || !access_modes_suffice(*volume, claim)) continue;
    smallest = volume;
    smallest_capacity = capacity;
  }
  return smallest;
}

Result<VolumePointer> best_match(const PersistentVolumeClaim& claim, std::span<const VolumePointer> volumes,
                                 bool delayed) {
  // Volumes that can do the same things stand together; those that can do least come first.
  std::map<std::pair<size_t, std::set<std::string>>, std::vector<VolumePointer>> groups;
  std::vector<VolumePointer>* last_group = nullptr;
  for (const VolumePointer& volume : volumes) {
    if (last_group == nullptr || last_group->front()->spec.access_modes != volume->spec.access_modes) {
      if (!access_modes_suffice(*volume, claim)) continue;
      std::set<std::string> modes = modes_of(volume->spec.access_modes);
      const size_t count = modes.size();
      last_group = &groups[{count, std::move(modes)}];
    }
    last_group->push_back(volume);
  }
  for (const auto& [modes, group] : groups) {
    TRY_ASSIGN(VolumePointer found, find_matching_volume(claim, group, delayed, nullptr));
    if (found) return found;
  }
  return VolumePointer();
}

std::string claim_name(const corev1::Pod& pod, const corev1::Volume& volume) {
  const auto& source = volume.volume_source;
  if (source.persistent_volume_claim) return source.persistent_volume_claim->claim_name;
  if (source.ephemeral) return fmt::format("{}-{}", pod.metadata.name, volume.name);
  return {};
}

std::set<std::string> attributes_classes_of(const PersistentVolumeClaim& claim) {
  const auto& change = claim.status.modify_volume_status;
  std::set<std::string> names = {claim.spec.volume_attributes_class_name.value_or(""),
                                 claim.status.current_volume_attributes_class_name.value_or(""),
                                 change ? change->target_volume_attributes_class_name : ""};
  names.erase("");
  return names;
}

Status check_ephemeral_owner(const corev1::Pod& pod, const PersistentVolumeClaim& claim) {
  if (claim.metadata.namespace_ == pod.metadata.namespace_ && is_controlled_by(claim.metadata, pod.metadata)) return {};
  return Status::bad_request(fmt::format("PVC {}/{} was not created for pod {}/{} (pod is not owner)",
                                         claim.metadata.namespace_, claim.metadata.name, pod.metadata.namespace_,
                                         pod.metadata.name));
}

}  // namespace trireme::api
