#pragma once

#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/status.h"

/// Mounts that need the node's own programs: mount, its helpers and mkfs. `target` is an existing directory. The calls
/// block as long as the programs run. Thread-safe.
namespace trireme::kubelet {

/// The beta annotation, if the volume has it; otherwise `spec.mountOptions`.
std::vector<std::string> mount_options(const api::corev1::PersistentVolume& volume);

Status mount_nfs(const api::corev1::NFSVolumeSource& source, std::vector<std::string> options,
                 const std::string& target);

/// Binds a directory, or mounts the file system of a block device. A device without any signature of a file system,
/// partition table or array is formatted first, unless the volume is `read_only`.
Status mount_local(const api::corev1::LocalVolumeSource& source, const std::vector<std::string>& options,
                   bool read_only, const std::string& target);

}  // namespace trireme::kubelet
