#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "api/types/corev1.h"

namespace trireme::kubelet {

std::optional<gid_t> fs_group(const api::corev1::Pod& pod);

/// Lets the pod's fsGroup own and use everything in `directory`; new files inherit the group. Does nothing without an
/// fsGroup, or when fsGroupChangePolicy says that the directory itself shows it done. Never follows a link, not even
/// one that a container swaps in meanwhile. Entries that cannot be changed (immutable, read-only, on NFS that squashes
/// root) are logged and left as they are, as upstream does.
void give_to_fs_group(const api::corev1::Pod& pod, const std::string& directory);

}  // namespace trireme::kubelet
