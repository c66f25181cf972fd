#pragma once

#include <cstdint>

#include "api/types/corev1.h"

namespace trireme::kubelet {

/// The priority of the class system-cluster-critical.
inline constexpr int32_t kCriticalPriority = 2'000'000'000;
int32_t priority_of(const api::corev1::Pod& pod);
/// The pod comes from a file on the node.
bool is_static(const api::corev1::Pod& pod);
/// Static pods and those of a system priority are never evicted, and make room for themselves.
bool is_critical(const api::corev1::Pod& pod);

}  // namespace trireme::kubelet
