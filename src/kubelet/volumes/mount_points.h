#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"
#include "kubelet/cri/types.h"

/// Places inside volumes: those that a subPath names, and those that other volumes are mounted on.
namespace trireme::kubelet {

/// Opens the clean `sub_path` of a volume with O_PATH; missing directories are created. Links are followed while they
/// end inside the volume. The result is inside even if a container swaps links meanwhile.
Result<Descriptor> open_sub_path(const std::string& volume_path, const std::string& sub_path);

/// Reads a regular file that a container may have written. Links must stay inside the volume. NotFound if there is no
/// such file, RequestEntityTooLarge beyond `limit` bytes.
Result<std::string> read_volume_file(const std::string& volume_path, const std::string& path, uint64_t limit);

enum class OuterVolume { kWhole, kSubPath };

/// Creates the mount point of each of a container's mounts that lies in a config map, secret, downward API or projected
/// volume. `projected` has the indexes of the mounts of such volumes.
Status make_nested_mount_points(const std::vector<cri::Mount>& mounts, const std::map<size_t, OuterVolume>& projected);

}  // namespace trireme::kubelet
