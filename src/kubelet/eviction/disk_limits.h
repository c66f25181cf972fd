#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kubelet/pods/node_services.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// Ends pods that have outgrown what they may take of the node's disk: an emptyDir's sizeLimit (those in memory
/// cannot), or limits of ephemeral-storage. Reads the disk use of pods that have such limits, and of no others.
void enforce_disk_limits(NodeServices& node, PodManager& pods);

/// In bytes.
struct DiskUse {
  std::map<std::string, uint64_t> volumes;     ///< emptyDirs that are not in memory.
  std::map<std::string, uint64_t> containers;  ///< What they have written: into their own file systems, and as logs.
  uint64_t inodes = 0;
};

/// Without `everything`, only what the pod has a limit for. Fails if the runtime does not answer.
Result<DiskUse> disk_use(NodeServices& node, const api::corev1::Pod& pod, bool everything);

/// Which limit the pod is over, or nothing. Pure.
std::optional<PodFailure> over_disk_limit(const api::corev1::Pod& pod, const DiskUse& use);

}  // namespace trireme::kubelet
