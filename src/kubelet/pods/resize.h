#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "kubelet/cri/runtime_pod.h"
#include "kubelet/pods/status.h"

/// Resizing containers in place. A pod's resources pass three stages: desired (the spec), allocated (admitted by this
/// node), applied (in the containers' control groups). Pure functions.
/// https://kubernetes.io/docs/tasks/configure-pod-container/resize-container-resources/
namespace trireme::kubelet {

/// `pod` with the resources of `allocated`, an earlier version of it.
std::shared_ptr<const api::corev1::Pod> with_resources_of(const std::shared_ptr<const api::corev1::Pod>& pod,
                                                          const api::corev1::Pod& allocated);
/// `pod` with the resources that its status reports: what the kubelet had allocated before its restart.
std::shared_ptr<const api::corev1::Pod> with_reported_resources(const std::shared_ptr<const api::corev1::Pod>& pod);

/// The resources that running containers have, by container id. A container without a limit of its own has the pod's.
/// The pod's own resources are under the empty id.
using AppliedResources = std::map<std::string, api::corev1::ResourceRequirements>;

/// Adds the running containers that `applied` lacks, and drops those that have ended. A container has the resources
/// that the status reports for its id, else those of `pod`.
void track_containers(const api::corev1::Pod& pod, const RuntimePod& runtime, AppliedResources& applied);

/// A running container whose resources differ from the pod's.
struct ContainerResize {
  const api::corev1::Container* container;
  std::string id;
  bool restart;  ///< Its resize policy asks for a restart.
  bool grows;    ///< No limit is lowered.
};
/// Those that shrink first, so that the containers together never exceed the pod's limits.
std::vector<ContainerResize> plan_resize(const api::corev1::Pod& pod, const RuntimePod& runtime,
                                         const AppliedResources& applied);

/// What a container of the pod has once a resize is applied.
api::corev1::ResourceRequirements wanted_resources(const api::corev1::Pod& pod,
                                                   const api::corev1::Container& container);
/// Whether the pod's own resources are still to be applied to its control group.
bool pod_level_differs(const api::corev1::Pod& pod, const AppliedResources& applied);
void note_pod_level_applied(const api::corev1::Pod& pod, AppliedResources& applied);

struct WantedResize {
  std::shared_ptr<const api::corev1::Pod> desired;
  std::shared_ptr<const api::corev1::Pod> allocated;
};
/// Whether the resize `a` gets free room before `b`: one that asks for no more than it has comes first, then the higher
/// priority, then a guaranteed pod, then the one that has waited longest.
bool is_granted_before(const WantedResize& a, const WantedResize& b);

/// How far a resize is.
struct ResizeState {
  AppliedResources applied;
  std::optional<PodFailure> pending;  ///< Why the spec's resources are not allocated.
  std::string error;                  ///< Why the allocated resources are not applied.
};
/// Adds the containers' resources and the conditions PodResizePending and PodResizeInProgress to a status. `allocated`
/// has the status that was reported last.
void report_resize(const api::corev1::Pod& allocated, const RuntimePod& runtime, const ResizeState& state, WallTime now,
                   api::corev1::PodStatus& status);

}  // namespace trireme::kubelet
