#pragma once

#include <string>

#include "explain/reader.h"

/// A change of a template, a ConfigMap or a Secret does not reach a pod by itself with every kind of workload. These
/// are the steps that complete a remedy.
namespace trireme::explain {

/// The workload that a pod belongs to.
struct Owner {
  /// How a changed template reaches the pods.
  enum class Updates : uint8_t {
    kNever,     ///< The pod has no controller.
    kStatic,    ///< The kubelet reads the pod from a file.
    kUnknown,   ///< The controller is an operator, or the user may not read it.
    kRolling,   ///< A Deployment or DaemonSet replaces them.
    kPaused,    ///< A Deployment does so once it is resumed.
    kOrdered,   ///< A StatefulSet replaces them only while all are ready.
    kOnDelete,  ///< Only new pods get it: ReplicaSets, ReplicationControllers, and that updateStrategy.
    kJob,
    kCronJob,
  };

  ObjectName name;
  Updates updates = Updates::kNever;
  api::Time created = {};
  Objects<api::corev1::Pod> pods = {};  ///< Those that the user may list, and the one that was asked about.
};

Owner owner_of(Reader& reader, const api::corev1::Pod& pod);

/// The pods of all Jobs of a CronJob.
Objects<api::corev1::Pod> pods_of_cron_job(Reader& reader, const std::string& ns, const std::string& name);

/// A sentence without its first words, which say when: "restart the pods with `…`." Pure.
std::string restart_step(const Owner& owner, const api::corev1::Pod& pod, WallTime now);

/// Likewise, for a change of the template. Empty if the controller does the rest, or if there is no template. Pure.
std::string rollout_step(const Owner& owner, const api::corev1::Pod& pod, WallTime now);

}  // namespace trireme::explain
