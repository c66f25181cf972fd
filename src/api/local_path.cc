#include "api/local_path.h"

#include <fmt/format.h>

#include "api/volumes.h"

namespace trireme::api {

bool is_plain_name(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && !name.contains('/') && !name.contains('\0');
}

std::string provisioner_of(const storagev1::StorageClass& storage_class) {
  const bool built_in = storage_class.provisioner == kSharedLocalPathProvisioner &&
                        storage_class.metadata.annotations.get(kLocalPathBuiltIn) == "true";
  return built_in ? std::string(kLocalPathProvisioner) : storage_class.provisioner;
}

std::string local_path_directory(std::string_view volume, std::string_view ns, std::string_view claim) {
  constexpr size_t kMaxFileName = 255;
  return fmt::format("{}_{}_{}", volume, ns, claim).substr(0, kMaxFileName);
}

std::string local_path_directory(const corev1::PersistentVolume& volume) {
  const auto& local = volume.spec.persistent_volume_source.local;
  if (!local || volume.metadata.annotations.get(kProvisionedBy) != kLocalPathProvisioner) return {};
  std::string name = local->path.substr(local->path.find_last_of('/') + 1);
  return is_plain_name(name) ? name : std::string();
}

bool is_given_up(const corev1::PersistentVolume& volume) {
  const std::string& phase = volume.status.phase;
  return (phase == corev1::kVolumeReleased || phase == corev1::kVolumeFailed) &&
         volume.spec.persistent_volume_reclaim_policy == corev1::kPersistentVolumeReclaimDelete;
}

}  // namespace trireme::api
