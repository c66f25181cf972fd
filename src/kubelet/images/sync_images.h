#pragma once

#include "kubelet/cri/runtime.h"

namespace trireme::kubelet {

/// Writes the file systems of the runtime's images to the disk. containerd does not sync the layers that it unpacks,
/// and after a power cut it takes a layer of empty files for complete. A failure is logged.
void sync_images(cri::Runtime& runtime);

}  // namespace trireme::kubelet
