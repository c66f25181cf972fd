#include "scheduler/writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/conditions.h"
#include "base/log.h"
#include "client/informer.h"

namespace trireme::scheduler {

using api::corev1::Pod;
using api::corev1::PodCondition;

namespace {

// Each waits for the disk most of the time: the more writes wait together, the more the store commits at once.
constexpr size_t kLanes = 16;

/// As long as an event's note may be.
std::string cut(std::string message) {
  constexpr size_t kMaxNote = 1024;
  constexpr std::string_view kMore = " ...";
  if (message.size() > kMaxNote) message.replace(kMaxNote - kMore.size(), std::string::npos, kMore);
  return message;
}

/// The condition as a member of the patch's list; it keeps its time while its status stays.
std::string condition_json(const Pod& pod, std::string_view type, std::string_view status, std::string_view reason,
                           std::string_view message, WallTime now) {
  const PodCondition* before = api::find_condition(pod.status.conditions, type);
  const api::Time since = before && before->status == status ? before->last_transition_time : api::Time(now);
  PodCondition condition;
  condition.type = type;
  condition.status = status;
  condition.reason = reason;
  condition.message = message;
  condition.last_transition_time = since;
  condition.observed_generation = pod.metadata.generation;
  return api::encode_json(condition);
}

}  // namespace

Writer::Writer(client::Client client, std::shared_ptr<client::EventBroadcaster> events, std::shared_ptr<Clock> clock,
               std::string host, Mode mode)
    : client_(std::move(client)),
      events_(std::move(events)),
      clock_(std::move(clock)),
      host_(std::move(host)),
      pool_(kLanes, "sched-writer") {
  if (mode == Mode::kStepped) return;
  for (size_t i = 0; i < kLanes; ++i) lanes_.push_back(std::make_unique<TaskChain>(pool_));
}

Writer::~Writer() { stop(); }

void Writer::stop() {
  for (const auto& lane : lanes_) lane->stop();
}

size_t Writer::waiting() const {
  size_t count = 0;
  for (const auto& lane : lanes_) count += lane->waiting();
  const std::lock_guard lock(mutex_);
  return count + stepped_.size();
}

bool Writer::step() {
  Task task;
  {
    const std::lock_guard lock(mutex_);
    if (stepped_.empty()) return false;
    task = std::move(stepped_.front());
    stepped_.pop_front();
  }
  task();
  return true;
}

void Writer::post(const std::string& uid, Task task) {
  if (lanes_.empty()) {
    const std::lock_guard lock(mutex_);
    stepped_.push_back(std::move(task));
    return;
  }
  lanes_[std::hash<std::string>()(uid) % lanes_.size()]->post(std::move(task));
}

client::ActionRecorder Writer::recorder_for(const Pod& pod) const {
  return events_->action_recorder(pod.spec.scheduler_name, host_);
}

void Writer::scheduled(const Pod& pod, const std::string& node) {
  recorder_for(pod).record(
      api::corev1::kEventTypeNormal, "Scheduled", "Binding", client::reference_to(pod), {},
      fmt::format("Successfully assigned {}/{} to {}", pod.metadata.namespace_, pod.metadata.name, node));
}

void Writer::awaits(const Pod& pod, const std::string& node, std::string_view reason, std::string_view awaited) {
  recorder_for(pod).record(api::corev1::kEventTypeNormal, reason, "Scheduling", client::reference_to(pod), {},
                           fmt::format("waiting for {} on node {}", awaited, node));
}

void Writer::report(PodPointer pod, Failure failure) {
  const std::string& uid = pod->metadata.uid;
  post(uid, [this, pod, failure = std::move(failure)] { write_report(*pod, failure); });
}

void Writer::write_report(const Pod& pod, const Failure& failure) {
  recorder_for(pod).record(api::corev1::kEventTypeWarning, "FailedScheduling", "Scheduling", client::reference_to(pod),
                           {}, cut(failure.message));
  const PodCondition* before = api::find_condition(pod.status.conditions, api::corev1::kPodScheduled);
  const bool known = before && before->status == api::corev1::kConditionFalse && before->reason == failure.reason &&
                     before->message == failure.message;
  const bool same_node =
      pod.status.nominated_node_name == failure.nominated_node && failure.nominated_before == failure.nominated_node;
  if (known && same_node) return;
  std::string fields =
      fmt::format("\"conditions\":[{}]", condition_json(pod, api::corev1::kPodScheduled, api::corev1::kConditionFalse,
                                                        failure.reason, failure.message, clock_->now()));
  if (!failure.nominated_node.empty()) {
    fields += fmt::format(",\"nominatedNodeName\":\"{}\"", failure.nominated_node);
  } else {
    fields += ",\"nominatedNodeName\":null";
  }
  patch_status(pod, fields);
}

void Writer::nominate(const Pod& pod, const std::string& node) {
  if (pod.status.nominated_node_name != node) patch_status(pod, fmt::format("\"nominatedNodeName\":\"{}\"", node));
}

void Writer::clear_nomination(PodPointer pod) {
  const std::string& uid = pod->metadata.uid;
  post(uid, [this, pod] { patch_status(*pod, "\"nominatedNodeName\":null"); });
}

Status Writer::try_patch_status(const Pod& pod, const std::string& fields) {
  // The UID keeps the patch from a pod that was made anew under the name.
  std::string body = fmt::format(R"({{"metadata":{{"uid":"{}"}},"status":{{{}}}}})", pod.metadata.uid, fields);
  const auto written = client_.patch<Pod>(pod.metadata.namespace_, pod.metadata.name,
                                          client::PatchType::kStrategicMerge, std::move(body), "status");
  return written.status().is(Reason::kNotFound) || written.status().is(Reason::kConflict) ? Status() : written.status();
}

void Writer::patch_status(const Pod& pod, const std::string& fields) {
  if (const Status written = try_patch_status(pod, fields); !written.ok())
    log::warning("Cannot write a pod's scheduling condition",
                 {{"pod", client::key_of(pod.metadata)}, {"error", written}});
}

void Writer::preempt(PodPointer victim, PodPointer preemptor, std::string node, Task failed) {
  const std::string& uid = victim->metadata.uid;
  post(uid, [this, victim, preemptor, node = std::move(node), failed = std::move(failed)] {
    const Status status = write_preempt(*victim, preemptor->spec.scheduler_name);
    if (status.ok()) {
      recorder_for(*preemptor)
          .record(api::corev1::kEventTypeNormal, "Preempted", "Preempting", client::reference_to(*victim),
                  client::reference_to(*preemptor),
                  fmt::format("Preempted by pod {} on node {}", preemptor->metadata.uid, node));
    } else {
      log::warning("Cannot preempt a pod", {{"pod", client::key_of(victim->metadata)}, {"error", status}});
      failed();
    }
  });
}

Status Writer::write_preempt(const Pod& victim, const std::string& scheduler) {
  const PodCondition* told = api::find_condition(victim.status.conditions, api::corev1::kDisruptionTarget);
  // Also of a pod that is ending already: by this it is known that room is being made (Preemption::forbidden).
  if (!told || told->status != api::corev1::kConditionTrue ||
      told->reason != api::corev1::kPodReasonPreemptionByScheduler) {
    const std::string message = scheduler + ": preempting to accommodate a higher priority pod";
    // Without the condition, a Job's pod failure policy would count the deletion as the pod's own failure.
    TRY(try_patch_status(
        victim, fmt::format("\"conditions\":[{}]",
                            condition_json(victim, api::corev1::kDisruptionTarget, api::corev1::kConditionTrue,
                                           api::corev1::kPodReasonPreemptionByScheduler, message, clock_->now()))));
  }
  client::DeleteOptions options;
  options.uid = victim.metadata.uid;
  Status removed = client_.remove<Pod>(victim.metadata.namespace_, victim.metadata.name, options);
  return removed.is(Reason::kNotFound) ? Status() : removed;
}

}  // namespace trireme::scheduler
