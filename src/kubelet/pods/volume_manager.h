#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "kubelet/cri/types.h"
#include "kubelet/volumes/claim_source.h"
#include "kubelet/volumes/local_paths.h"
#include "kubelet/volumes/object_source.h"
#include "kubelet/volumes/payload.h"
#include "kubelet/volumes/token_source.h"
#include "kubelet/volumes/volume_usage.h"

namespace trireme::kubelet {

class CsiVolumes;

/// A pod's volumes as they stand on the node.
struct PodVolumes {
  std::map<std::string, std::string> paths;    ///< Volume name to host path.
  std::map<std::string, std::string> devices;  ///< The same of block volumes.
  std::map<std::string, std::string> images;   ///< Volume name to image id; the pod's worker adds them.
  std::set<std::string> read_only;             ///< Volumes that are, whatever a mount says.
  std::set<std::string> projected;             ///< Volumes that `write_atomically` fills.
  std::set<std::string> keep_labels;           ///< Volumes that get no SELinux label, because they are not the pod's.
  std::vector<int64_t> groups;                 ///< Supplemental groups that persistent volumes ask for.
  std::optional<WallTime> renew_at;            ///< When a token in one of them wants to be renewed.
  bool wants_refresh = false;                  ///< A CSI volume is to be set up again each minute.
};

/// Sets volumes up below `<root>/pods/<uid>`, in upstream's layout, and takes them down. Thread-safe for different
/// pods; one pod is handled by one thread at a time. Needs root for tmpfs, bind mounts and ownership.
class VolumeManager {
 public:
  /// Without `claims`, `local_paths` and `csi` (tests) there are no persistent volumes.
  VolumeManager(std::string root_dir, ObjectSource& objects, TokenSource& tokens, ClaimSource* claims = nullptr,
                LocalPaths* local_paths = nullptr, CsiVolumes* csi = nullptr, uint64_t max_projected_size = UINT64_MAX)
      : root_dir_(std::move(root_dir)),
        objects_(objects),
        tokens_(tokens),
        claims_(claims),
        local_paths_(local_paths),
        csi_(csi),
        max_projected_size_(max_projected_size) {}

  /// Makes every volume that a container uses present and its content current; repeating it changes nothing that is up
  /// to date. A volume that fails keeps none of the others from it. The first failure is returned; its message names
  /// the volume: it is the text of the FailedMount event.
  Result<PodVolumes> set_up(const api::corev1::Pod& pod, const DownwardContext& context,
                            const std::stop_token& stop = {});

  /// A container's mounts: its volume mounts (with subPath), /etc/hosts and the termination log.
  /// `recursive_read_only`: whether the runtime can make the mounts below a read-only one read-only, too.
  Result<std::vector<cri::Mount>> container_mounts(const api::corev1::Pod& pod, const api::corev1::Container& container,
                                                   uint32_t attempt, const PodVolumes& volumes,
                                                   const std::vector<cri::EnvVar>& environment,
                                                   bool recursive_read_only);
  Status write_hosts_file(const api::corev1::Pod& pod, const std::string& content);

  /// Unmounts and deletes everything of the pod on disk (emptyDirs too). OK when there is nothing.
  Status tear_down(const std::string& pod_uid);
  /// Of the volumes that are set up, but for host paths. Walks the directories that are not file systems of their own.
  std::vector<VolumeUsage> usage(const api::corev1::Pod& pod, bool persistent_only) const;
  /// Uids of pods that have a directory.
  std::vector<std::string> pods_on_disk() const;

  std::string pod_dir(const std::string& pod_uid) const { return root_dir_ + "/pods/" + pod_uid; }
  std::string termination_log(const std::string& pod_uid, const std::string& container, uint32_t attempt) const;
  std::string volume_path(const api::corev1::Pod& pod, const api::corev1::Volume& volume) const;

 private:
  Status set_up_any(const api::corev1::Pod& pod, const api::corev1::Volume& volume, const PayloadSources& sources,
                    PodVolumes& result, const std::stop_token& stop);
  std::string persistent_path(const api::corev1::Pod& pod, const api::corev1::PersistentVolume& persistent) const;
  Status set_up_volume(const api::corev1::Pod& pod, const api::corev1::Volume& volume, const PayloadSources& sources,
                       PodVolumes& result);
  Status set_up_persistent(const api::corev1::Pod& pod, const api::corev1::Volume& volume,
                           const api::corev1::PersistentVolume& persistent, PodVolumes& result);
  Status set_up_local(const api::corev1::Pod& pod, const api::corev1::PersistentVolume& persistent, bool read_only,
                      const std::string& target);
  Status set_up_empty_dir(const api::corev1::Pod& pod, const api::corev1::EmptyDirVolumeSource& source,
                          const std::string& path, int64_t allocatable_memory);
  Result<std::string> bind_sub_path(const std::string& pod_uid, const std::string& container, size_t index,
                                    const std::string& volume_name, const std::string& volume_path,
                                    const std::string& sub_path);

  const std::string root_dir_;
  ObjectSource& objects_;
  TokenSource& tokens_;
  ClaimSource* const claims_;
  LocalPaths* const local_paths_;
  CsiVolumes* const csi_;
  const uint64_t max_projected_size_;
};

/// The device files of a container's block volumes.
Result<std::vector<cri::Device>> container_devices(const api::corev1::Container& container, const PodVolumes& volumes);

/// The size of an emptyDir in memory: the least of its sizeLimit, the pod's memory limit (when all containers have one)
/// and what the node has for pods. 0: nobody tells.
uint64_t memory_volume_size(const api::corev1::Pod& pod, const api::corev1::EmptyDirVolumeSource& source,
                            int64_t allocatable_memory);

/// Checks and, where the type asks for it, creates a hostPath. BadRequest when the path is of another type.
Status prepare_host_path(const std::string& path, const std::string& type);

/// A subPath without the slashes and dots that say nothing ("data/"); empty for the volume itself. BadRequest when it
/// would lead out of the volume.
Result<std::string> clean_sub_path(std::string_view path);

}  // namespace trireme::kubelet
