#pragma once

#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "explain/explanation.h"
#include "explain/reader.h"

/// A workload is explained by why it cannot create pods, by one pod with trouble, or by the history of its runs.
namespace trireme::explain {

struct Replicas {
  int32_t wanted = 0;
  int32_t ready = 0;
};

template <typename Workload>
Replicas replicas_of(const Workload& workload) {
  return {workload.spec.replicas.value_or(1), workload.status.ready_replicas};
}

inline Replicas replicas_of(const api::appsv1::DaemonSet& set) {
  return {set.status.desired_number_scheduled, set.status.number_ready};
}

Explanation explain_object(Reader& reader, const api::appsv1::Deployment& deployment);
Explanation explain_object(Reader& reader, const api::corev1::ReplicationController& controller);
Explanation explain_object(Reader& reader, const api::appsv1::ReplicaSet& set);
Explanation explain_object(Reader& reader, const api::appsv1::StatefulSet& set);
Explanation explain_object(Reader& reader, const api::appsv1::DaemonSet& set);
Explanation explain_object(Reader& reader, const api::batchv1::Job& job);
/// By its newest Job, and the failures of those before it.
Explanation explain_object(Reader& reader, const api::batchv1::CronJob& cron_job);

/// A note if pods have an earlier template, and the controller will not replace them.
std::optional<Explanation> held_rollout(const api::appsv1::Deployment& deployment);
std::optional<Explanation> held_rollout(const api::appsv1::StatefulSet& set);
std::optional<Explanation> held_rollout(const api::appsv1::DaemonSet& set);

}  // namespace trireme::explain
