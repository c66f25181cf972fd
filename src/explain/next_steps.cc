#include "explain/next_steps.h"

#include <fmt/format.h>

#include <set>

#include "api/owners.h"
#include "api/pod_phase.h"
#include "api/runs.h"
#include "api/selectors.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "base/text.h"
#include "explain/pod_explanation.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

using Updates = Owner::Updates;

constexpr size_t kMaxPodsNamed = 10;

Updates updates_of(const api::appsv1::Deployment& each) {
  return each.spec.paused ? Updates::kPaused : Updates::kRolling;
}
Updates updates_of(const api::appsv1::DaemonSet& set) {
  return set.spec.update_strategy.type == "OnDelete" ? Updates::kOnDelete : Updates::kRolling;
}
Updates updates_of(const api::appsv1::StatefulSet& set) {
  return set.spec.update_strategy.type == "OnDelete" ? Updates::kOnDelete : Updates::kOrdered;
}
Updates updates_of(const api::appsv1::ReplicaSet& /*set*/) { return Updates::kOnDelete; }
Updates updates_of(const api::corev1::ReplicationController& /*controller*/) { return Updates::kOnDelete; }
Updates updates_of(const api::batchv1::Job& /*job*/) { return Updates::kJob; }

template <typename Workload>
std::string selector_of(const Workload& workload) {
  if constexpr (std::is_same_v<Workload, api::corev1::ReplicationController>) {
    return api::LabelSelector::from_map(workload.spec.selector).to_string();
  } else {
    if (!workload.spec.selector) return {};
    const auto selector = api::LabelSelector::from(*workload.spec.selector);
    return selector.ok() ? selector->to_string() : "";
  }
}

template <typename Workload>
void read_owner(Reader& reader, const api::corev1::Pod& pod, const std::string& name, Owner& owner) {
  const std::string& ns = pod.metadata.namespace_;
  const auto workload = reader.get<Workload>(ns, name);
  if (!workload.ok()) return;
  const api::metav1::OwnerReference* above = api::controller_of(workload->metadata);
  if (above != nullptr && above->kind == "CronJob") {
    owner = {{"cronjobs.batch", above->kind, ns, above->name},
             Updates::kCronJob,
             workload->metadata.creation_timestamp,
             pods_of_cron_job(reader, ns, above->name)};
    return;
  }
  owner = {name_of(*workload), updates_of(*workload), workload->metadata.creation_timestamp,
           reader.pods(ns, selector_of(*workload)).value_or({})};
  // Selectors of two workloads may overlap.
  std::erase_if(owner.pods,
                [key = api::workload_key(pod)](const auto& each) { return api::workload_key(*each) != key; });
}

/// Deleting a pod that works could cause an outage, so only the pod itself and its failing siblings are named.
std::string delete_command(const Owner& owner, const api::corev1::Pod& pod, WallTime now) {
  std::set<std::string> names;
  if (!api::is_finished(pod)) names.insert(pod.metadata.name);
  for (const auto& each : owner.pods) {
    if (names.size() < kMaxPodsNamed && !api::is_finished(*each) && !each->metadata.deletion_timestamp &&
        !is_well(*each, now))
      names.insert(each->metadata.name);
  }
  if (names.empty()) return "`kubectl delete pod`";
  return fmt::format("`kubectl delete pod -n {} {}`", pod.metadata.namespace_, join_texts(names, " "));
}

std::string new_job_step(const Owner& owner, const api::corev1::Pod& pod) {
  const auto& [resource, kind, ns, name] = owner.name;
  if (owner.updates == Updates::kJob)
    return fmt::format("create the Job again: `kubectl replace --force -n {} -f` with its manifest.", ns);
  const std::string start = fmt::format(
      "wait for the next Job, or start one with `kubectl create job -n {} --from=cronjob/{} NAME`.", ns, name);
  const api::metav1::OwnerReference* job = api::controller_of(pod.metadata);
  if (api::is_finished(pod) || job == nullptr) return start;
  return fmt::format("end the failing Job with `kubectl delete job -n {} {}`, and {}", ns, job->name, start);
}

}  // namespace

Owner owner_of(Reader& reader, const api::corev1::Pod& pod) {
  const api::metav1::OwnerReference* controller = api::controller_of(pod.metadata);
  const ObjectName source = source_of(pod, "").object;
  Owner owner{source,
              controller == nullptr        ? Updates::kNever
              : controller->kind == "Node" ? Updates::kStatic
                                           : Updates::kUnknown,
              pod.metadata.creation_timestamp};
  if (source.kind == "Deployment") read_owner<api::appsv1::Deployment>(reader, pod, source.name, owner);
  if (source.kind == "StatefulSet") read_owner<api::appsv1::StatefulSet>(reader, pod, source.name, owner);
  if (source.kind == "DaemonSet") read_owner<api::appsv1::DaemonSet>(reader, pod, source.name, owner);
  if (source.kind == "ReplicaSet") read_owner<api::appsv1::ReplicaSet>(reader, pod, source.name, owner);
  if (source.kind == "ReplicationController")
    read_owner<api::corev1::ReplicationController>(reader, pod, source.name, owner);
  if (controller != nullptr && controller->api_version == "batch/v1" && controller->kind == "Job")
    read_owner<api::batchv1::Job>(reader, pod, controller->name, owner);
  if (std::ranges::none_of(owner.pods, [&](const auto& each) { return each->metadata.uid == pod.metadata.uid; }))
    owner.pods.push_back(std::make_shared<const api::corev1::Pod>(pod));
  return owner;
}

Objects<api::corev1::Pod> pods_of_cron_job(Reader& reader, const std::string& ns, const std::string& name) {
  std::set<std::string> jobs;
  for (const auto& job : reader.list<api::batchv1::Job, api::batchv1::JobList>(ns).value_or({})) {
    const api::metav1::OwnerReference* owner = api::controller_of(job->metadata);
    if (owner != nullptr && owner->kind == "CronJob" && owner->name == name) jobs.insert(job->metadata.uid);
  }
  Objects<api::corev1::Pod> pods = reader.pods(ns, "batch.kubernetes.io/job-name").value_or({});
  std::erase_if(pods, [&](const auto& pod) {
    const api::metav1::OwnerReference* owner = api::controller_of(pod->metadata);
    return owner == nullptr || !jobs.contains(owner->uid);
  });
  return pods;
}

std::string restart_step(const Owner& owner, const api::corev1::Pod& pod, WallTime now) {
  const auto& [resource, kind, ns, name] = owner.name;
  const bool all_are_well =
      std::ranges::all_of(owner.pods, [&](const auto& each) { return api::is_finished(*each) || is_well(*each, now); });
  if (owner.updates == Updates::kRolling || (owner.updates == Updates::kOrdered && all_are_well))
    return fmt::format("restart the pods with `kubectl rollout restart -n {} {}/{}`.", ns, lowered(kind), name);
  if (owner.updates == Updates::kJob || owner.updates == Updates::kCronJob) return new_job_step(owner, pod);
  if (owner.updates == Updates::kStatic)
    return "replace the pod: move its file out of the node's folder of static pods, and back.";
  if (owner.updates == Updates::kNever)
    return fmt::format("replace the pod: `kubectl replace --force -n {} -f` with its manifest.", ns);
  return fmt::format("replace the pods with {}.", delete_command(owner, pod, now));
}

std::string rollout_step(const Owner& owner, const api::corev1::Pod& pod, WallTime now) {
  switch (owner.updates) {
    case Updates::kPaused:
      return fmt::format("continue the rollout with `kubectl rollout resume -n {} deployment/{}`.", owner.name.ns,
                         owner.name.name);
    case Updates::kOrdered:
      // https://github.com/kubernetes/kubernetes/issues/67250
      if (api::is_finished(pod) || is_well(pod, now)) return {};
      return fmt::format("run {}, because the rollout waits for a pod that is not ready.",
                         delete_command(owner, pod, now));
    case Updates::kOnDelete:
      return fmt::format("run {}, because only new pods get it.", delete_command(owner, pod, now));
    case Updates::kJob:
    case Updates::kCronJob:
      return new_job_step(owner, pod);
    default:
      return {};
  }
}

}  // namespace trireme::explain
