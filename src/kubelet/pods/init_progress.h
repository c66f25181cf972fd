#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "api/types/corev1.h"
#include "kubelet/cri/runtime_pod.h"

namespace trireme::kubelet {

/// How far a pod has come in its newest sandbox: the number of init containers that have had their turn, plus one once
/// a regular container has run. Those init containers do not run again there, even if the runtime no longer has them.
size_t init_progress(const api::corev1::Pod& pod, const RuntimePod& runtime);

/// Keeps `init_progress` in a file of the pod's folder, because a clean-up such as `crictl rm` may remove every
/// container that proves it. Without the file, the remaining containers decide. Not synchronized.
class InitRecord {
 public:
  /// Sets `runtime.recorded_init_progress`, and records any further progress.
  void update(const std::string& root_dir, const api::corev1::Pod& pod, RuntimePod& runtime);

 private:
  bool is_loaded_ = false;
  std::string sandbox_id_;
  uint32_t round_ = 0;
  size_t progress_ = 0;
};

}  // namespace trireme::kubelet
