#pragma once

#include <string_view>
#include <vector>

#include "api/types/corev1.h"

/// The features that a node lists in `status.declaredFeatures`, and which of them a pod needs. An older kubelet lists
/// none, so it gets no pod and no update that it would ignore.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/node-declared-features/
namespace trireme::api {

inline constexpr std::string_view kPodLevelResizeFeature = "InPlacePodLevelResourcesVerticalScaling";
inline constexpr std::string_view kInitContainerResizeFeature = "InPlacePodVerticalScalingInitContainers";
inline constexpr std::string_view kRestartAllFeature = "RestartAllContainersOnContainerExits";

/// The features that `node` lacks to run a pod, sorted.
std::vector<std::string_view> features_missing_to_run(const corev1::PodSpec& spec, const corev1::Node& node);
/// The features that a node needs to carry out this change of a pod, sorted.
std::vector<std::string_view> features_needed_to_update(const corev1::PodSpec& updated, const corev1::PodSpec& old);
bool declares(const corev1::Node& node, std::string_view feature);

}  // namespace trireme::api
