#include "explain/workloads.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/pod_phase.h"
#include "api/pod_selectors.h"
#include "api/selectors.h"
#include "explain/next_steps.h"
#include "explain/pod_failures.h"
#include "explain/pods.h"
#include "explain/remedies.h"
#include "explain/services.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

namespace appsv1 = api::appsv1;
namespace batchv1 = api::batchv1;
using api::corev1::Pod;
using api::corev1::ReplicationController;

constexpr int kMaxServicesExamined = 3;

template <typename Workload>
std::string subject_of(const Workload& workload) {
  return fmt::format("{} {}", api::resource_of<Workload>().kind, workload.metadata.name);
}

template <typename Workload>
Objects<Pod> pods_of(Reader& reader, const Workload& workload) {
  if (!workload.spec.selector) return {};
  const auto selector = api::LabelSelector::from(*workload.spec.selector);
  return selector.ok() ? reader.pods(workload.metadata.namespace_, selector->to_string()).value_or({}) : Objects<Pod>();
}

Objects<Pod> pods_of(Reader& reader, const ReplicationController& controller) {
  const std::string selector = api::LabelSelector::from_map(controller.spec.selector).to_string();
  return reader.pods(controller.metadata.namespace_, selector).value_or({});
}

/// Why the controller's last attempt to create a pod failed, if it did.
template <typename Workload>
std::optional<Explanation> refusal_of(Reader& reader, const Workload& workload) {
  std::string message;
  api::Time since;
  if constexpr (std::is_same_v<Workload, appsv1::Deployment> || std::is_same_v<Workload, appsv1::ReplicaSet> ||
                std::is_same_v<Workload, ReplicationController>) {
    if (const auto* failure = api::find_condition(workload.status.conditions, "ReplicaFailure")) {
      message = failure->message;
      since = failure->last_transition_time;
    }
  } else {
    const Events events = reader.events(workload.metadata.namespace_, workload.metadata.uid);
    const auto* attempt = events.newest_of({"FailedCreate", "SuccessfulCreate"});
    if (attempt != nullptr && attempt->reason == "FailedCreate") {
      message = attempt->message;
      since = attempt->first_timestamp;
    }
  }
  if (message.empty()) return std::nullopt;
  Explanation refusal =
      trouble(fmt::format("{} cannot create pods: {}", subject_of(workload), clause(message)), refusal_remedy(message));
  refusal.since = since;
  const std::string count = message.contains("exceeded quota: ") ? "spec.replicas" : "";
  return suspecting(refusal, {name_of(workload), fields_below("spec.template.spec", refusal_fields(message)) + count});
}

std::optional<Explanation> newest_failed_pod(Reader& reader, const Objects<Pod>& pods, const std::string& lead = {}) {
  const Pod* newest = nullptr;
  for (const auto& pod : pods) {
    if (pod->status.phase != api::corev1::kPodFailed || pod->metadata.deletion_timestamp) continue;
    if (newest == nullptr || pod->metadata.creation_timestamp > newest->metadata.creation_timestamp) newest = pod.get();
  }
  if (newest == nullptr) return std::nullopt;
  return caused_by(name_of(*newest), explain_object(reader, *newest), lead);
}

/// Replaces the remedy of a pod's trouble where only the workload's rollout explains it.
template <typename Workload>
void add_rollout_remedy(const Workload& workload, const Objects<Pod>& pods, Explanation& explanation) {
  const auto stuck = std::ranges::find_if(pods, [&](const auto& pod) { return name_of(*pod) == explanation.culprit; });
  if (!explanation.is_trouble() || stuck == pods.end()) return;
  const api::metav1::ObjectMeta& metadata = (*stuck)->metadata;
  if constexpr (std::is_same_v<Workload, appsv1::StatefulSet>) {
    // https://github.com/kubernetes/kubernetes/issues/67250
    if (metadata.labels.get(appsv1::kStatefulSetRevisionLabel) != workload.status.update_revision)
      explanation.remedy =
          fmt::format("It has an earlier template, and the rollout waits for it: `kubectl delete pod -n {} {}`.",
                      metadata.namespace_, metadata.name);
  } else if constexpr (std::is_same_v<Workload, appsv1::Deployment>) {
    const auto is_predecessor = [&](const auto& pod) {
      return !pod->spec.node_name.empty() &&
             pod->metadata.labels.get("pod-template-hash") != metadata.labels.get("pod-template-hash");
    };
    if (!(*stuck)->spec.node_name.empty() || workload.spec.strategy.type == "Recreate" ||
        std::ranges::none_of(pods, is_predecessor))
      return;
    constexpr const char* kEndOldPodFirst = "the strategy Recreate, or maxSurge 0 with maxUnavailable 1.";
    if (explanation.cause.contains("didn't have free ports")) {
      explanation.remedy = fmt::format("Its own old pod has the hostPort, and must end first: set {}", kEndOldPodFirst);
    } else {
      explanation.remedy += fmt::format(" If its own old pod is in the way, set {}", kEndOldPodFirst);
    }
  }
}

/// A workload that runs nothing gives no evidence that it works.
Explanation idle(std::string cause, std::string remedy = {}) {
  return {Health::kUnknown, std::move(cause), std::move(remedy)};
}

template <typename Workload>
std::optional<Explanation> outdated_pods(const Workload& workload, int32_t all, int32_t updated,
                                         std::string_view reason, const char* remedy) {
  if (updated >= all) return std::nullopt;
  return as_note(trouble(fmt::format("{} runs an earlier template in {} of {} pods, because {}.", subject_of(workload),
                                     all - updated, all, reason),
                         remedy));
}

template <typename Workload>
std::optional<Explanation> held_by_on_delete(const Workload& workload, int32_t all, int32_t updated) {
  if (workload.spec.update_strategy.type != "OnDelete") return std::nullopt;
  return outdated_pods(workload, all, updated, "its updateStrategy is OnDelete",
                       "Delete those pods one at a time, unless an operator does that.");
}

template <typename Workload>
Explanation with_history_of(Reader& reader, const Workload& workload, const Objects<Pod>& pods, Explanation present) {
  fetch_evidence(reader, pods);
  // A StatefulSet deletes a failed pod, and its next one may run on another node.
  if (std::is_same_v<Workload, appsv1::StatefulSet>) fetch_all_evidence(reader);
  const api::metav1::ObjectMeta& metadata = workload.metadata;
  const std::string key = api::workload_key(metadata.namespace_, api::resource_of<Workload>().kind, metadata.name);
  // Without pods, the user may lack the right to list them, and must then not see their runs.
  if (pods.empty() && !reader.may_list_pods(metadata.namespace_)) return present;
  return with_history(reader, subject_of(workload), history_of(reader, pods, key, metadata.creation_timestamp), pods,
                      std::move(present));
}

/// A trouble of a Service in front of the pod. It is only a note, because the workload may have other clients.
std::optional<Explanation> failing_service(Reader& reader, const Pod& pod) {
  int examined = 0;
  for (const auto& service :
       reader.list<api::corev1::Service, api::corev1::ServiceList>(pod.metadata.namespace_).value_or({})) {
    if (service->spec.selector.empty() || !api::service_selector(*service).matches(pod.metadata.labels)) continue;
    if (++examined > kMaxServicesExamined) break;
    if (Explanation found = explain_object(reader, *service); found.is_trouble())
      return as_note(caused_by(name_of(*service), std::move(found)));
  }
  return std::nullopt;
}

/// Successful calls are not recorded, so the best word for pods that run is "ready".
Explanation explain_running(Reader& reader, const Objects<Pod>& pods, const std::string& cause) {
  Explanation found = unless_contradicted(reader, pods, only_ready(cause));
  if (found.health != Health::kHealthy) return found;
  const auto living = std::ranges::find_if(pods, [](const auto& pod) { return !api::is_finished(*pod); });
  // The list of troubles examines the Services themselves.
  if (living != pods.end() && reader.may_connect()) {
    if (auto service = failing_service(reader, **living)) return caused_by(*service->culprit, *service, cause);
  }
  const bool has_records = living != pods.end() && std::ranges::all_of(pods, [&](const auto& pod) {
                             return api::is_finished(*pod) || reader.evidence().recorded_since(pod->spec.node_name);
                           });
  found.remedy = has_records ? "No failed call is recorded, but its answers were not checked."
                             : "Its calls and answers were not checked.";
  return found;
}

template <typename Workload>
Explanation explain_present(Reader& reader, const Workload& workload, const Objects<Pod>& pods) {
  const auto [wanted, ready] = replicas_of(workload);
  const std::string subject = subject_of(workload);
  if (auto pod = explain_unwell_pod(reader, pods)) {
    add_rollout_remedy(workload, pods, *pod);
    return *pod;
  }
  if (ready >= wanted) {
    std::optional<Explanation> worst =
        explain_running(reader, pods, fmt::format("{} is ready: {} of {} pods.", subject, ready, wanted));
    if constexpr (requires { held_rollout(workload); }) keep_worse(worst, held_rollout(workload));
    return *worst;
  }
  if (auto pod = newest_failed_pod(reader, pods)) return *pod;
  return progressing(fmt::format("{} has {} of {} pods ready.", subject, ready, wanted));
}

/// `remedy_without_pods` is for a workload that wants none.
template <typename Workload>
Explanation explain_replicas(Reader& reader, const Workload& workload, const char* remedy_without_pods) {
  const auto [wanted, ready] = replicas_of(workload);
  if (wanted == 0) return idle(subject_of(workload) + " wants no pods.", remedy_without_pods);
  // A Deployment's condition is current. The events of other kinds outlast their cause.
  if (ready < wanted || std::is_same_v<Workload, appsv1::Deployment>) {
    if (auto refusal = refusal_of(reader, workload)) return *refusal;
  }
  const Objects<Pod> pods = pods_of(reader, workload);
  return with_history_of(reader, workload, pods, explain_present(reader, workload, pods));
}

constexpr const char* kScaleUp = "Raise its replicas to run it.";

Explanation failed_job(Reader& reader, const batchv1::Job& job, const batchv1::JobCondition& failure) {
  const std::string cause =
      fmt::format("{} has failed ({}): {}", subject_of(job), failure.reason, clause(failure.message));
  if (failure.reason == "DeadlineExceeded")
    return trouble(cause, "Raise activeDeadlineSeconds or find out what took so long, and create the Job again.");
  return newest_failed_pod(reader, pods_of(reader, job), cause)
      .value_or(trouble(cause,
                        "Its pods are deleted. With restartPolicy Never, the failed pods of a new Job keep "
                        "their logs."));
}

Explanation explain_unfinished(Reader& reader, const batchv1::Job& job, const Objects<Pod>& pods) {
  const std::string subject = subject_of(job);
  if (auto pod = explain_unwell_pod(reader, pods)) return *pod;
  if (job.status.active > 0) return explain_running(reader, pods, subject + " is running.");
  return newest_failed_pod(reader, pods, subject + " will try again.")
      .value_or(progressing(subject + " has no running pod at the moment."));
}

bool has_failed(const batchv1::Job& job) { return api::is_condition_true(job.status.conditions, "Failed"); }

/// A Job that runs has no outcome yet, so the failure of the one before it still counts, unless the template differs.
std::optional<Explanation> failed_predecessor(Reader& reader, const Objects<batchv1::Job>& jobs) {
  if (jobs.size() < 2 || jobs.back()->status.completion_time || has_failed(*jobs.back())) return std::nullopt;
  const batchv1::Job& before = **(jobs.end() - 2);
  if (!has_failed(before) ||
      api::encode_json(before.spec.template_.spec) != api::encode_json(jobs.back()->spec.template_.spec))
    return std::nullopt;
  const Explanation failure =
      caused_by(name_of(before), explain_object(reader, before),
                fmt::format("Job {} runs, but the one before it did not succeed.", jobs.back()->metadata.name));
  return jobs.size() > 2 && has_failed(**(jobs.end() - 3)) ? failure : as_note(failure);
}

}  // namespace

std::optional<Explanation> held_rollout(const appsv1::Deployment& deployment) {
  if (!deployment.spec.paused) return std::nullopt;
  return outdated_pods(deployment, deployment.status.replicas, deployment.status.updated_replicas,
                       "its rollout is paused", "Continue with `kubectl rollout resume`.");
}

std::optional<Explanation> held_rollout(const appsv1::StatefulSet& set) {
  const auto& rolling = set.spec.update_strategy.rolling_update;
  if (!rolling || rolling->partition.value_or(0) == 0)
    return held_by_on_delete(set, set.status.replicas, set.status.updated_replicas);
  return outdated_pods(set, set.status.replicas, set.status.updated_replicas, "its updateStrategy has a partition",
                       "Lower the partition to continue.");
}

std::optional<Explanation> held_rollout(const appsv1::DaemonSet& set) {
  return held_by_on_delete(set, set.status.current_number_scheduled, set.status.updated_number_scheduled);
}

Explanation explain_object(Reader& reader, const appsv1::Deployment& deployment) {
  Explanation explanation = explain_replicas(reader, deployment, kScaleUp);
  // An attempted repair replaces the pods, so their own times may be later than the trouble's start.
  if (const auto* available = api::find_condition(deployment.status.conditions, "Available");
      available != nullptr && available->status == "False")
    explanation.since = std::min(explanation.since, available->last_transition_time);
  if (explanation.is_trouble() || explanation.is_note) return explanation;
  if (deployment.spec.paused) {
    explanation.remedy = "It is paused: changes of its template take effect after `kubectl rollout resume`.";
  } else if (const auto* progress = api::find_condition(deployment.status.conditions, "Progressing");
             !explanation.healthy() && progress != nullptr && progress->reason == "ProgressDeadlineExceeded") {
    explanation.health = Health::kTrouble;
    explanation.cause += " The rollout has passed its deadline.";
  }
  return explanation;
}

Explanation explain_object(Reader& reader, const ReplicationController& controller) {
  return explain_replicas(reader, controller, kScaleUp);
}

Explanation explain_object(Reader& reader, const appsv1::ReplicaSet& set) {
  return explain_replicas(reader, set, kScaleUp);
}

Explanation explain_object(Reader& reader, const appsv1::StatefulSet& set) {
  return explain_replicas(reader, set, kScaleUp);
}

Explanation explain_object(Reader& reader, const appsv1::DaemonSet& set) {
  return explain_replicas(reader, set, "No node matches its nodeSelector, affinity and tolerations.");
}

Explanation explain_object(Reader& reader, const batchv1::Job& job) {
  const std::string subject = subject_of(job);
  for (const batchv1::JobCondition& condition : job.status.conditions) {
    if (condition.status != "True") continue;
    if (condition.type == "Failed" || condition.type == "FailureTarget") {
      Explanation failure = failed_job(reader, job, condition);
      if (!failure.since) failure.since = condition.last_transition_time;
      failure.runs = runs_as_value(history_of(reader, pods_of(reader, job), "", job.metadata.creation_timestamp));
      return failure;
    }
    if (condition.type == "Complete") return healthy(subject + " has completed.");
  }
  if (job.spec.suspend.value_or(false)) return idle(subject + " is suspended.", "Set suspend to false to run it.");
  if (auto refusal = refusal_of(reader, job)) return *refusal;
  const Objects<Pod> pods = pods_of(reader, job);
  return with_history_of(reader, job, pods, explain_unfinished(reader, job, pods));
}

Explanation explain_object(Reader& reader, const batchv1::CronJob& cron_job) {
  const std::string subject = subject_of(cron_job);
  if (cron_job.spec.suspend.value_or(false)) return idle(subject + " is suspended.", "Set suspend to false to run it.");
  const Events events = reader.events(cron_job.metadata.namespace_, cron_job.metadata.uid);
  const auto* attempt = events.newest_of({"FailedCreate", "SuccessfulCreate"});
  if (attempt != nullptr && attempt->reason == "FailedCreate") {
    return trouble(fmt::format("{} cannot create Jobs: {}", subject, clause(attempt->message)),
                   "Change the Job template, or the policy that the message names.");
  }
  Objects<batchv1::Job> jobs = reader.list<batchv1::Job, batchv1::JobList>(cron_job.metadata.namespace_).value_or({});
  std::erase_if(jobs, [&](const auto& job) {
    return std::ranges::count(job->metadata.owner_references, cron_job.metadata.uid,
                              &api::metav1::OwnerReference::uid) == 0;
  });
  std::ranges::stable_sort(jobs, {}, [](const auto& job) { return job->metadata.creation_timestamp; });
  if (jobs.empty()) return idle(subject + " waits for its next scheduled time.");
  const auto newest = jobs.back();
  Explanation of_job = caused_by(name_of(*newest), explain_object(reader, *newest));
  const auto* skipped = events.newest_of({"JobAlreadyActive"});
  if (of_job.health == Health::kHealthy && newest->status.active > 0 && skipped != nullptr &&
      api::Time(last_seen(*skipped)) > newest->metadata.creation_timestamp)
    return as_note(caused_by(
        name_of(*newest),
        trouble(fmt::format("{} skips its runs, because Job {} still runs and its concurrencyPolicy is Forbid.",
                            subject, newest->metadata.name),
                "If that Job hangs, delete it, and give the template an activeDeadlineSeconds.")));
  const Objects<Pod> pods = pods_of_cron_job(reader, cron_job.metadata.namespace_, cron_job.metadata.name);
  fetch_evidence(reader, pods);
  const History history = history_of(reader, pods, "", cron_job.metadata.creation_timestamp);
  if (!of_job.is_trouble() && !of_job.is_note) of_job = with_history(reader, subject, history, pods, std::move(of_job));
  if (auto earlier = of_job.is_trouble() ? std::nullopt : failed_predecessor(reader, jobs);
      earlier && (earlier->is_trouble() || !of_job.is_note))
    of_job = *std::move(earlier);
  of_job.runs = runs_as_value(history);
  for (Suspect& suspect : of_job.suspects) {
    if (suspect.object.kind != "Pod" && suspect.object.kind != "Job") continue;
    const char* prefix = suspect.object.kind == "Pod" ? "spec.jobTemplate.spec.template" : "spec.jobTemplate";
    suspect.object = name_of(cron_job);
    suspect.fields = fields_below(prefix, suspect.fields);
    of_job.since = newest->metadata.creation_timestamp;
  }
  return of_job;
}

}  // namespace trireme::explain
