#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "api/conditions.h"
#include "api/containers.h"
#include "api/owners.h"
#include "api/restart_rules.h"
#include "api/value.h"
#include "base/hash.h"

namespace trireme::api {

/// A run that was ready for this many seconds shows that its template works.
inline constexpr int64_t kSteadySeconds = 60;

/// One start of a container, up to its end. Times are Unix seconds, and 0 if they have not come.
struct Run {
  enum class End : uint8_t {
    kNone,
    kCompleted,  ///< The pod has succeeded.
    kStopped,    ///< The pod was deleted, or its node was restarted.
    kExited,     ///< The container has failed, or has ended although it should keep running.
    kPodFailed,  ///< The whole pod was evicted, preempted or rejected.
  };

  std::string pod;
  std::string pod_uid;
  std::string container;
  std::string template_id;  ///< Equal for the pods of one template.
  int64_t pod_created = 0;
  int64_t started = 0;
  int64_t ready_from = 0;  ///< The last span in which the whole pod was ready.
  int64_t ready_until = 0;
  int64_t ended = 0;
  End end = End::kNone;
  int64_t exit_code = 0;
  std::string reason = {};
  std::string message = {};  ///< Only with kPodFailed.
  bool is_of_job = false;

  /// Whether both are the same run, which may have been read at different times. A pod fails only once.
  bool is_same(const Run& other) const {
    return pod_uid == other.pod_uid && ((end == End::kPodFailed && other.end == End::kPodFailed) ||
                                        (container == other.container && started == other.started));
  }
  bool is_death() const { return end == End::kExited || end == End::kPodFailed; }
  /// A Job's pod is ready while it runs, whatever its outcome, so only its completion counts.
  bool ran_well() const { return is_of_job ? end == End::kCompleted : ready_until - ready_from >= kSteadySeconds; }

  Value to_value() const {
    return Value::Map{{"pod", pod},
                      {"podUID", pod_uid},
                      {"container", container},
                      {"template", template_id},
                      {"podCreated", pod_created},
                      {"started", started},
                      {"readyFrom", ready_from},
                      {"readyUntil", ready_until},
                      {"ended", ended},
                      {"end", static_cast<int64_t>(end)},
                      {"exitCode", exit_code},
                      {"reason", reason},
                      {"message", message},
                      {"ofJob", int64_t{is_of_job}}};
  }

  static Run from_value(const Value& value) {
    const auto text = [&](std::string_view name) { return std::string(value.text_at({name})); };
    const auto number = [&](std::string_view name, int64_t max = UINT32_MAX) {
      const Value* found = value.find(name);
      return found != nullptr && found->is_int() ? std::clamp<int64_t>(found->as_int(), 0, max) : 0;
    };
    return {text("pod"),          text("podUID"),
            text("container"),    text("template"),
            number("podCreated"), number("started"),
            number("readyFrom"),  number("readyUntil"),
            number("ended"),      static_cast<End>(number("end", static_cast<int64_t>(End::kPodFailed))),
            number("exitCode"),   text("reason"),
            text("message"),      number("ofJob") != 0};
  }
};

inline std::string workload_key(std::string_view ns, std::string_view kind, std::string_view name) {
  return std::string(ns).append("/").append(kind).append("/").append(name);
}

/// "NAMESPACE/KIND/NAME" of the pod's controller, of the Deployment behind a ReplicaSet, or else of the pod itself.
inline std::string workload_key(const corev1::Pod& pod) {
  constexpr size_t kMaxNameBytes = 253;
  const metav1::OwnerReference* owner = controller_of(pod.metadata);
  if (owner == nullptr) return workload_key(pod.metadata.namespace_, "Pod", pod.metadata.name);
  const std::string suffix = "-" + pod.metadata.labels.get("pod-template-hash");
  const bool is_of_deployment = owner->kind == "ReplicaSet" && owner->name.ends_with(suffix);
  const std::string_view name(owner->name.data(), owner->name.size() - (is_of_deployment ? suffix.size() : 0));
  return workload_key(pod.metadata.namespace_, is_of_deployment ? "Deployment" : owner->kind.substr(0, kMaxNameBytes),
                      name.substr(0, kMaxNameBytes));
}

/// The controller's hash of the pod's template. For kinds without one, a hash of the programs and their limits.
inline std::string template_id_of(const corev1::Pod& pod) {
  for (const char* label : {"pod-template-hash", "controller-revision-hash"}) {
    if (pod.metadata.labels.contains(label)) return pod.metadata.labels.get(label);
  }
  uint32_t hash = 0;
  const auto add = [&](std::string_view text) { hash = hash * 31 + fnv1a_32(text); };
  for (const auto* list : {&pod.spec.init_containers, &pod.spec.containers}) {
    for (const corev1::Container& container : *list) {
      add(container.image);
      for (const std::string& word : container.command) add(word);
      for (const std::string& word : container.args) add(word);
      for (const corev1::EnvVar& variable : container.env) add(variable.value);
      for (const auto& [resource, limit] : container.resources.limits) add(limit.to_string());
    }
  }
  return std::to_string(hash);
}

/// Reads the runs that a pod's status still shows: the present one and the last one of each container.
class PodRuns {
 public:
  PodRuns(const corev1::Pod& pod, int64_t now) : pod_(pod), now_(now) {}

  std::vector<Run> list() const {
    const metav1::OwnerReference* owner = controller_of(pod_.metadata);
    const Run blank{.pod = pod_.metadata.name,
                    .pod_uid = pod_.metadata.uid,
                    .container = {},
                    .template_id = template_id_of(pod_),
                    .pod_created = seconds(pod_.metadata.creation_timestamp),
                    .is_of_job = owner != nullptr && owner->kind == "Job"};
    std::vector<Run> runs;
    for (const auto& status : pod_.status.init_container_statuses) add_container(blank, status, true, runs);
    for (const auto& status : pod_.status.container_statuses) add_container(blank, status, false, runs);
    add_readiness(runs);
    add_pod_failure(blank, runs);
    return runs;
  }

 private:
  static constexpr size_t kMaxTextBytes = 256;

  /// The runtime reports the year 1970 as the start of a container that could not be started.
  static int64_t seconds(Time time) { return time ? std::max<int64_t>(time.unix_seconds(), 0) : 0; }

  void add_container(Run run, const corev1::ContainerStatus& status, bool is_init, std::vector<Run>& runs) const {
    const corev1::Container* spec = find_container(pod_, status.name);
    if (spec == nullptr) return;
    run.container = status.name;
    if (const auto& last = status.last_state.terminated) add_ended(run, *spec, is_init, *last, false, runs);
    // The kubelet stops a sidecar when its pod ends, and a sidecar that fails becomes the last state.
    if (const auto& end = status.state.terminated; end && !is_sidecar(*spec))
      add_ended(run, *spec, is_init, *end, true, runs);
    if (!status.state.running || !status.state.running->started_at) return;
    run.started = seconds(status.state.running->started_at);
    runs.push_back(std::move(run));
  }

  void add_ended(Run run, const corev1::Container& spec, bool is_init, const corev1::ContainerStateTerminated& end,
                 bool is_present, std::vector<Run>& runs) const {
    run.ended = seconds(end.finished_at);
    run.started = seconds(end.started_at) > 0 ? seconds(end.started_at) : run.ended;
    run.exit_code = end.exit_code;
    run.reason = end.reason.substr(0, kMaxTextBytes);
    run.end = Run::End::kExited;
    if (run.ended == 0) return;
    if (is_present && pod_.metadata.deletion_timestamp && !run.is_of_job) {
      run.end = Run::End::kStopped;
      run.reason = "Deleted";
    } else if (end.reason == "Unknown" || end.reason == "ContainerStatusUnknown") {
      run.end = Run::End::kStopped;
    } else if (end.exit_code == 0 && !is_sidecar(spec) &&
               (is_init || after_exit(spec, pod_.spec.restart_policy, 0) == AfterExit::kNothing)) {
      if (is_init || pod_.status.phase != corev1::kPodSucceeded) return;
      run.end = Run::End::kCompleted;
    }
    // Without a probe, a pod's only container is ready whenever it runs.
    if (!is_init && pod_.spec.containers.size() == 1 && !spec.readiness_probe && !spec.startup_probe) {
      run.ready_from = run.started;
      run.ready_until = run.ended;
    }
    runs.push_back(std::move(run));
  }

  /// The condition Ready changes to False only from True. So a change after the last start of a container shows that
  /// the pod was ready before it; the span is taken to begin with that start.
  void add_readiness(std::vector<Run>& runs) const {
    const auto* ready = find_condition(pod_.status.conditions, corev1::kPodReady);
    if (ready == nullptr || runs.empty()) return;
    const int64_t changed = seconds(ready->last_transition_time);
    const int64_t last_start = std::ranges::max(runs, {}, &Run::started).started;
    const int64_t from = ready->status == "True" ? std::max(changed, last_start) : last_start;
    const int64_t until = ready->status == "True" ? now_ : changed;
    for (Run& run : runs) {
      const int64_t own_until = run.ended > 0 ? std::min(until, run.ended) : until;
      if (own_until <= from || run.ready_until > 0) continue;
      run.ready_from = from;
      run.ready_until = own_until;
    }
  }

  /// The ends of the containers are only effects of the pod's end, so one run takes their place.
  void add_pod_failure(Run failure, std::vector<Run>& runs) const {
    const auto* disruption = find_condition(pod_.status.conditions, "DisruptionTarget");
    const bool is_preempted = disruption != nullptr && disruption->status == "True" &&
                              disruption->reason == "PreemptionByScheduler" && pod_.metadata.deletion_timestamp;
    if (!is_preempted && (pod_.status.phase != corev1::kPodFailed || pod_.status.reason.empty())) return;
    failure.started = failure.pod_created;
    int64_t ended = is_preempted ? seconds(disruption->last_transition_time) : 0;
    for (const auto* list : {&pod_.status.init_container_statuses, &pod_.status.container_statuses}) {
      for (const corev1::ContainerStatus& status : *list) {
        const auto last = std::ranges::find(runs.rbegin(), runs.rend(), status.name, &Run::container);
        if (status.state.waiting || last == runs.rend()) continue;
        if (!is_preempted) ended = std::max(ended, last->ended);
        failure = std::move(*last);
        runs.erase(std::next(last).base());
      }
    }
    if (const auto* ready = find_condition(pod_.status.conditions, corev1::kPodReady); ended == 0 && ready != nullptr)
      ended = seconds(ready->last_transition_time);
    failure.ended = std::max(ended, failure.started);
    failure.reason = is_preempted ? "Preempted" : pod_.status.reason.substr(0, kMaxTextBytes);
    failure.message = (is_preempted ? disruption->message : pod_.status.message).substr(0, kMaxTextBytes);
    const bool is_shutdown = failure.reason == "Terminated" || failure.reason == "NodeShutdown";
    failure.end = is_shutdown ? Run::End::kStopped : Run::End::kPodFailed;
    runs.push_back(std::move(failure));
  }

  const corev1::Pod& pod_;
  const int64_t now_;
};

inline std::vector<Run> runs_of(const corev1::Pod& pod, int64_t now) { return PodRuns(pod, now).list(); }

}  // namespace trireme::api
