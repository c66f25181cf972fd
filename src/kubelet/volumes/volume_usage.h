#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace trireme::kubelet {

/// How full one volume of a pod is.
struct VolumeUsage {
  std::string name;   ///< In the pod's spec.
  std::string claim;  ///< Empty unless it is a persistent volume.
  uint64_t capacity_bytes = 0;
  uint64_t available_bytes = 0;
  uint64_t used_bytes = 0;
  uint64_t inodes = 0;
  uint64_t inodes_free = 0;
  uint64_t inodes_used = 0;
  std::optional<std::string> problem;  ///< Empty: healthy. Absent: the driver does not tell.
};

}  // namespace trireme::kubelet
