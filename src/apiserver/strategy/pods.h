#pragma once

#include "api/level.h"
#include "api/types/corev1.h"
#include "base/clock.h"

/// The strategy of pods and their subresources.
namespace trireme::apiserver::strategy {

/// Sets the initial status and generation, and merges matchLabelKeys into their selectors.
void prepare_new_pod(api::corev1::Pod& pod, WallTime now, api::Level level);
/// Counts a change of the specification.
void count_generation(api::corev1::Pod& updated, const api::corev1::Pod& old, api::Level level);

/// Keeps what a status write must not change, and what an older kubelet leaves out.
void prepare_pod_status(api::corev1::Pod& updated, const api::corev1::Pod& old, WallTime now);
/// These two leave the stored pod with only the subresource's part of the request: its ephemeral containers, or its
/// containers' resources and resize policies (KEP-1287).
void prepare_ephemeral_containers(api::corev1::Pod& updated, const api::corev1::Pod& old);
void prepare_resize(api::corev1::Pod& updated, const api::corev1::Pod& old, api::Level level);

}  // namespace trireme::apiserver::strategy
