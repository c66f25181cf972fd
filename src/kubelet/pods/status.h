#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "kubelet/cri/runtime_pod.h"
#include "kubelet/probes/results.h"

/// The pod status that the node reports, computed from what it knows. Pure functions.
/// Source: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/
namespace trireme::kubelet {

/// Why a container does not run yet: "ImagePullBackOff" and the like.
struct WaitingReason {
  std::string reason;
  std::string message;
};

/// Why the node ended a pod: "DeadlineExceeded", "Evicted".
struct PodFailure {
  std::string reason;
  std::string message;
  bool disruption = false;  ///< It is not the pod's fault: the pod gets the condition DisruptionTarget.
  std::optional<std::chrono::seconds> grace = std::nullopt;  ///< Shortens the pod's own grace period.
  bool rejected = false;                                     ///< The node did not admit the pod.

  static PodFailure rejection(std::string reason, std::string message) {
    return {.reason = std::move(reason), .message = std::move(message), .rejected = true};
  }
  /// As the pod's status has it; events have `message`.
  std::string status_message() const { return rejected ? "Pod was rejected: " + message : message; }
};

struct StatusInputs {
  const api::corev1::Pod& pod;  ///< With the status last reported.
  const RuntimePod& runtime;
  const std::map<std::string, WaitingReason>& waiting;  ///< By container name.
  const ProbeResults& probes;
  std::vector<std::string> host_ips;
  /// What a container wrote as its last words, by container id.
  const std::map<std::string, std::string>& termination_messages;
  std::string runtime_name = "containerd";
  bool terminal = false;  ///< Nothing of the pod will run again: the phase becomes Succeeded or Failed.
  std::optional<PodFailure> failure;
  WallTime now;
  bool recursive_read_only = false;  ///< Whether the pod's runtime can make such mounts.
  bool has_volumes = true;           ///< The pod's volumes are set up, which happens beside its sandbox.
};

api::corev1::PodStatus make_pod_status(const StatusInputs& inputs);
/// `own` with the conditions that are others' to tell (readiness gates, the scheduler, evictions) as the API's object
/// has them now.
api::corev1::PodStatus with_conditions_of_others(api::corev1::PodStatus own, const api::corev1::PodStatus& stored);

}  // namespace trireme::kubelet
