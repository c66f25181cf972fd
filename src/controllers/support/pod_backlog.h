#pragma once

#include <cstddef>
#include <span>

#include "controllers/runtime/context.h"
#include "controllers/support/pods.h"

namespace trireme::controllers {

/// What a claim that is made for a pod adds to the pod's cost, besides the size of the claim's template.
inline constexpr size_t kClaimCost = 1024;

/// What one pod of the template costs to keep, in bytes: its size as JSON, and its claims.
size_t pod_cost(const api::corev1::PodTemplateSpec& pod_template);

/// How many pods may wait: `limit` for pods that cost up to 4 KiB, fewer in proportion for larger ones, at least one.
size_t backlog_capacity(size_t limit, size_t cost);

/// Keeps one owner (a ReplicaSet, Job, …) from filling the cluster's memory with pods that no node runs. The backlog is
/// the owner's pods that wait for a node: unscheduled, gated, or naming a node whose kubelet has not accepted them.
/// Pods that a kubelet has refused count too, because they remain in the API. Thread-safe.
class PodBacklog {
 public:
  /// An owner that is held back is reconciled again after this time, so that its event does not expire.
  static constexpr Duration kRepeatEvent = std::chrono::minutes(5);

  explicit PodBacklog(const ControllerContext& context);

  /// How many of `wanted` new pods the owner of `pods` may create now. Zero comes with a Warning event. If refused pods
  /// alone fill the backlog, one pod at a time is allowed, unless the owner is `backing_off`.
  size_t allowed(const api::corev1::ObjectReference& owner, size_t wanted, std::span<const PodPointer> pods,
                 size_t cost, bool backing_off = false);

 private:
  const size_t limit_;  ///< Zero: none.
  client::EventRecorder events_;
};

}  // namespace trireme::controllers
