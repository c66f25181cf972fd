#pragma once

#include "api/types/corev1.h"

namespace trireme::api {

/// Whether the phase is Succeeded or Failed. No container of such a pod runs again.
inline bool is_finished(const corev1::PodStatus& status) {
  return status.phase == corev1::kPodSucceeded || status.phase == corev1::kPodFailed;
}

inline bool is_finished(const corev1::Pod& pod) { return is_finished(pod.status); }

}  // namespace trireme::api
