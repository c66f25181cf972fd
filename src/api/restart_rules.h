#pragma once

#include <cstdint>
#include <string_view>

#include "api/types/corev1.h"

/// What follows the exit of a container: its restart rules decide first, then its own policy, then the pod's.
/// https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#container-restart-rules
namespace trireme::api {

enum class AfterExit : uint8_t {
  kNothing,
  kRestart,
  kRestartAll,  ///< All containers of the pod stop, and the pod starts again with its init containers.
};

/// The restart policy of a container: its own, or else `pod_policy`.
std::string_view restart_policy_of(const corev1::Container& container, std::string_view pod_policy);

AfterExit after_exit(const corev1::Container& container, std::string_view pod_policy, int32_t exit_code);

/// Whether a container of the pod has a rule with the action RestartAllContainers.
bool can_restart_all(const corev1::PodSpec& spec);

}  // namespace trireme::api
