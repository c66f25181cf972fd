// apps, batch and autoscaling.

#include <limits>

#include "api/defaults/groups.h"
#include "api/types/appsv1.h"
#include "api/types/autoscalingv1.h"
#include "api/types/autoscalingv2.h"
#include "api/types/batchv1.h"

namespace trireme::api::defaults {
namespace {

void default_deployment(appsv1::Deployment& deployment) {
  auto& spec = deployment.spec;
  set(spec.replicas, 1);
  set(spec.strategy.type, appsv1::kRollingUpdateDeploymentStrategyType);
  if (spec.strategy.type == appsv1::kRollingUpdateDeploymentStrategyType) {
    auto& rolling = spec.strategy.rolling_update.ensure();
    if (!rolling.max_unavailable) rolling.max_unavailable = IntOrString("25%");
    if (!rolling.max_surge) rolling.max_surge = IntOrString("25%");
  }
  set(spec.revision_history_limit, 10);
  set(spec.progress_deadline_seconds, 600);
  default_pod_spec(spec.template_.spec);
}

void default_daemon_set(appsv1::DaemonSet& daemon_set) {
  // The count stands in every object that a client sends, too; the server sets it.
  daemon_set.metadata.annotations.emplace(appsv1::kDeprecatedTemplateGeneration, "0");
  auto& spec = daemon_set.spec;
  set(spec.update_strategy.type, appsv1::kRollingUpdateDaemonSetStrategyType);
  if (spec.update_strategy.type == appsv1::kRollingUpdateDaemonSetStrategyType) {
    auto& rolling = spec.update_strategy.rolling_update.ensure();
    if (!rolling.max_unavailable) rolling.max_unavailable = IntOrString(1);
    if (!rolling.max_surge) rolling.max_surge = IntOrString(0);
  } else if (auto& unused = spec.update_strategy.rolling_update) {
    if (!unused->max_unavailable) unused->max_unavailable = IntOrString(0);
    if (!unused->max_surge) unused->max_surge = IntOrString(0);
  }
  set(spec.revision_history_limit, 10);
  default_pod_spec(spec.template_.spec);
}

void default_stateful_set(appsv1::StatefulSet& stateful_set) {
  auto& spec = stateful_set.spec;
  set(spec.pod_management_policy, appsv1::kOrderedReadyPodManagement);
  auto& strategy = spec.update_strategy;
  if (strategy.type.empty()) {
    strategy.type = appsv1::kRollingUpdateStatefulSetStrategyType;
    // Only here: a client that names the type gets no `rollingUpdate`, so that a patch of the type alone can change it.
    strategy.rolling_update.ensure();
  }
  if (strategy.type == appsv1::kRollingUpdateStatefulSetStrategyType && strategy.rolling_update) {
    set(strategy.rolling_update->partition, 0);
  }
  auto& retention = spec.persistent_volume_claim_retention_policy.ensure();
  set(retention.when_deleted, "Retain");
  set(retention.when_scaled, "Retain");
  set(spec.replicas, 1);
  set(spec.revision_history_limit, 10);
  default_pod_spec(spec.template_.spec);
  for (auto& claim : spec.volume_claim_templates) apply_defaults(claim);
}

void default_replica_set(appsv1::ReplicaSet& replica_set) {
  set(replica_set.spec.replicas, 1);
  default_pod_spec(replica_set.spec.template_.spec);
}

/// What is defaulted in the template of a cron job, too.
void default_job_parts(batchv1::JobSpec& spec) {
  default_pod_spec(spec.template_.spec);
  if (!spec.pod_failure_policy) return;
  for (auto& rule : spec.pod_failure_policy->rules) {
    for (auto& pattern : rule.on_pod_conditions) set(pattern.status, "True");
  }
}

void default_job_spec(batchv1::JobSpec& spec) {
  if (!spec.completions && !spec.parallelism) spec.completions = 1;
  set(spec.parallelism, 1);
  if (!spec.backoff_limit) {
    spec.backoff_limit = spec.backoff_limit_per_index ? std::numeric_limits<int32_t>::max() : 6;
  }
  set(spec.completion_mode, "NonIndexed");
  set(spec.suspend, false);
  set(spec.pod_replacement_policy, spec.pod_failure_policy ? "Failed" : "TerminatingOrFailed");
  set(spec.manual_selector, false);
  default_job_parts(spec);
}

bool has_generated_selector(const batchv1::JobSpec& spec) {
  if (!spec.selector) return false;
  const auto& labels = spec.selector->match_labels;
  return labels.contains(batchv1::kControllerUidLabel) || labels.contains("controller-uid");
}

void default_job(batchv1::Job& job) {
  // A job whose selector is still to be generated gets its labels then, together with those that its template gets.
  const bool selects = has_generated_selector(job.spec) || job.spec.manual_selector.value_or(false);
  if (selects && job.metadata.labels.empty()) job.metadata.labels = job.spec.template_.metadata.labels;
  default_job_spec(job.spec);
}

/// The rest of the job's spec is defaulted when the controller creates the job.
void default_cron_job(batchv1::CronJob& cron_job) {
  auto& spec = cron_job.spec;
  set(spec.concurrency_policy, batchv1::kAllowConcurrent);
  set(spec.suspend, false);
  set(spec.successful_jobs_history_limit, 3);
  set(spec.failed_jobs_history_limit, 1);
  default_job_parts(spec.job_template.spec);
}

autoscalingv2::HPAScalingPolicy scaling_policy(std::string_view type, int32_t value) {
  autoscalingv2::HPAScalingPolicy policy;
  policy.type = type;
  policy.value = value;
  policy.period_seconds = 15;
  return policy;
}

void default_autoscaler(autoscalingv2::HorizontalPodAutoscaler& autoscaler) {
  auto& spec = autoscaler.spec;
  set(spec.min_replicas, 1);
  if (spec.metrics.empty()) {
    auto& metric = spec.metrics.emplace_back();
    metric.type = "Resource";
    auto& resource = metric.resource.emplace();
    resource.name = "cpu";
    resource.target.type = "Utilization";
    resource.target.average_utilization = 80;
  }
  if (!spec.behavior) return;
  // Who names one rule gets all the others, too, in both directions.
  auto& up = spec.behavior->scale_up.ensure();
  set(up.select_policy, "Max");
  set(up.stabilization_window_seconds, 0);
  if (up.policies.empty()) up.policies = {scaling_policy("Pods", 4), scaling_policy("Percent", 100)};
  auto& down = spec.behavior->scale_down.ensure();
  set(down.select_policy, "Max");
  if (down.policies.empty()) down.policies = {scaling_policy("Percent", 100)};
}

void default_autoscaler_v1(autoscalingv1::HorizontalPodAutoscaler& autoscaler) { set(autoscaler.spec.min_replicas, 1); }

}  // namespace

std::span<const Defaulter> workloads() {
  static const Defaulter kAll[] = {
      defaulter<appsv1::Deployment, default_deployment>(),
      defaulter<appsv1::DaemonSet, default_daemon_set>(),
      defaulter<appsv1::StatefulSet, default_stateful_set>(),
      defaulter<appsv1::ReplicaSet, default_replica_set>(),
      defaulter<batchv1::Job, default_job>(),
      defaulter<batchv1::CronJob, default_cron_job>(),
      defaulter<autoscalingv2::HorizontalPodAutoscaler, default_autoscaler>(),
      defaulter<autoscalingv1::HorizontalPodAutoscaler, default_autoscaler_v1>(),
  };
  return kAll;
}

}  // namespace trireme::api::defaults
