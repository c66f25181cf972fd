#include "controllers/support/disruption.h"

#include <fmt/format.h>

#include <vector>

#include "api/conditions.h"
#include "base/text.h"
#include "controllers/support/pods.h"

namespace trireme::controllers {

using api::corev1::Pod;
using api::corev1::PodCondition;

namespace {

/// Only what changes: the status may be written by others meanwhile.
std::string status_patch(const Pod& pod, const Disruption& why, WallTime now) {
  std::vector<std::string> fields;
  if (why.fail)
    fields.push_back(
        fmt::format(R"("phase":"{}","observedGeneration":{})", api::corev1::kPodFailed, pod.metadata.generation));
  if (!why.reason.empty()) {
    const PodCondition* before = api::find_condition(pod.status.conditions, api::corev1::kDisruptionTarget);
    PodCondition condition;
    condition.type = api::corev1::kDisruptionTarget;
    condition.status = api::corev1::kConditionTrue;
    condition.reason = why.reason;
    condition.message = why.message;
    condition.observed_generation = pod.metadata.generation;
    condition.last_transition_time =
        before && before->status == condition.status ? before->last_transition_time : api::Time(now);
    fields.push_back(fmt::format(R"("conditions":[{}])", api::encode_json(condition)));
  }
  return fmt::format(R"({{"metadata":{{"uid":"{}"}},"status":{{{}}}}})", pod.metadata.uid, join_texts(fields, ","));
}

}  // namespace

Status disrupt(client::Client& client, const Pod& pod, const Disruption& why, WallTime now) {
  const bool told = why.reason.empty() || api::is_condition_true(pod.status.conditions, api::corev1::kDisruptionTarget);
  if (!is_finished(pod) && (why.fail || !told)) {
    TRY(client
            .patch<Pod>(pod.metadata.namespace_, pod.metadata.name, client::PatchType::kStrategicMerge,
                        status_patch(pod, why, now), "status")
            .status());
  }
  client::DeleteOptions options;
  options.uid = pod.metadata.uid;
  if (why.force) options.grace_period_seconds = 0;
  return client.remove<Pod>(pod.metadata.namespace_, pod.metadata.name, options);
}

}  // namespace trireme::controllers
