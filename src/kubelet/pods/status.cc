#include "kubelet/pods/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "api/conditions.h"
#include "api/pod_phase.h"
#include "api/restart_rules.h"
#include "base/text.h"
#include "kubelet/pods/actions.h"
#include "kubelet/pods/init_progress.h"
#include "kubelet/pods/restart_round.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/environment.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::ContainerState;
using api::corev1::ContainerStatus;
using api::corev1::Pod;
using api::corev1::PodCondition;
using api::corev1::PodStatus;

constexpr std::string_view kTerminatedByKubelet = "TerminationByKubelet";
constexpr size_t kMaxMessagesOfPod = 12 * 1024;  // the containers share it evenly

api::Time time_of(int64_t nanoseconds) { return nanoseconds <= 0 ? api::Time() : api::Time(wall_time(nanoseconds)); }

ContainerStatus* find_status(std::vector<ContainerStatus>& list, std::string_view name) {
  for (ContainerStatus& status : list) {
    if (status.name == name) return &status;
  }
  return nullptr;
}
const ContainerStatus* find_status(const std::vector<ContainerStatus>& list, std::string_view name) {
  return find_status(const_cast<std::vector<ContainerStatus>&>(list), name);
}

class StatusMaker {
 public:
  explicit StatusMaker(const StatusInputs& inputs)
      : in_(inputs),
        pod_(inputs.pod),
        old_(inputs.pod.status),
        round_(inputs.pod, inputs.runtime),
        progress_(init_progress(inputs.pod, inputs.runtime)) {}

  PodStatus make() {
    initialized_ = init_containers_done();
    make_container_statuses();
    status_.phase = phase();
    status_.message = in_.failure ? in_.failure->status_message() : old_.message;
    status_.reason = in_.failure ? in_.failure->reason : old_.reason;
    status_.nominated_node_name = "";
    status_.qos_class = std::string(to_string(qos_class(pod_)));
    status_.start_time = old_.start_time ? old_.start_time : std::optional(api::Time(in_.now));
    status_.observed_generation = pod_.metadata.generation;
    if (never_admitted()) {
      // kubectl would show the state of a waiting container instead of the pod's reason.
      status_.init_container_statuses.clear();
      status_.container_statuses.clear();
      return std::move(status_);
    }
    add_addresses();
    add_conditions();
    return std::move(status_);
  }

 private:
  bool never_admitted() const {
    const bool was_rejected = old_.phase == "Failed" && old_.container_statuses.empty();
    return in_.runtime.newest_sandbox() == nullptr && (was_rejected || (in_.failure && in_.failure->rejected));
  }

  bool awaits_restart(const cri::ContainerStatus* container) const {
    return !in_.terminal && round_.is_outdated(container);
  }

  bool ran_before() const {
    for (const Container& container : pod_.spec.containers) {
      const cri::ContainerStatus* status = in_.runtime.latest(container.name);
      if (status != nullptr && status->state != cri::ContainerState::kCreated && !awaits_restart(status)) return true;
    }
    return false;
  }

  /// Whether an init container that is not a sidecar has completed in the newest sandbox.
  bool has_completed(const Container& init) const {
    return !is_restartable_init(init) && static_cast<size_t>(&init - pod_.spec.init_containers.data()) < progress_;
  }

  /// Whether the init containers are running again for a new sandbox, as after a reboot.
  bool repeats_initialization() const {
    const cri::SandboxStatus* sandbox = in_.runtime.newest_sandbox();
    if (sandbox == nullptr || sandbox->state != cri::SandboxState::kReady) return false;
    return progress_ <= pod_.spec.init_containers.size() &&
           std::ranges::any_of(pod_.spec.init_containers, [this](const Container& init) {
             const cri::ContainerStatus* status = in_.runtime.latest(init.name);
             if (!is_restartable_init(init)) return !has_completed(init);
             return status == nullptr || !container_started(init, *status, in_.probes);
           });
  }

  bool init_containers_done() const {
    if (ran_before() || progress_ > pod_.spec.init_containers.size()) return true;
    for (const Container& container : pod_.spec.init_containers) {
      if (has_completed(container)) continue;
      const cri::ContainerStatus* status = in_.runtime.latest(container.name);
      if (status == nullptr || awaits_restart(status)) return false;
      if (is_restartable_init(container)) {
        if (!container_started(container, *status, in_.probes)) return false;
      } else if (status->state != cri::ContainerState::kExited || status->exit_code != 0) {
        return false;
      }
    }
    return true;
  }

  std::string reported_id(const cri::ContainerStatus& container) const {
    return in_.runtime_name + "://" + container.id;
  }

  /// The file with a container's last words goes with its pod's volumes: what was told of it stays.
  std::string reported_message(const std::string& container_id) const {
    for (const auto* list :
         {&old_.container_statuses, &old_.init_container_statuses, &old_.ephemeral_container_statuses}) {
      for (const ContainerStatus& status : *list) {
        for (const ContainerState* state : {&status.state, &status.last_state}) {
          if (state->terminated && state->terminated->container_id == container_id) return state->terminated->message;
        }
      }
    }
    return {};
  }

  ContainerState terminated(const cri::ContainerStatus& from) const {
    ContainerState state;
    auto& terminated = state.terminated.emplace();
    terminated.exit_code = from.exit_code;
    terminated.reason = from.reason;
    terminated.message = from.message;
    if (auto words = in_.termination_messages.find(from.id);
        words != in_.termination_messages.end() && !words->second.empty()) {
      if (!terminated.message.empty()) terminated.message += ": ";
      terminated.message += words->second;
    } else if (std::string reported = reported_message(reported_id(from)); !reported.empty()) {
      terminated.message = std::move(reported);
    }
    const size_t containers =
        pod_.spec.containers.size() + pod_.spec.init_containers.size() + pod_.spec.ephemeral_containers.size();
    const size_t share = kMaxMessagesOfPod / std::max<size_t>(containers, 1);
    if (terminated.message.size() > share) terminated.message.resize(share);
    terminated.started_at = time_of(from.started_at);
    terminated.finished_at = time_of(from.finished_at);
    terminated.container_id = reported_id(from);
    return state;
  }

  ContainerState waiting(std::string reason, std::string message) const {
    ContainerState state;
    auto& waiting = state.waiting.emplace();
    waiting.reason = std::move(reason);
    waiting.message = std::move(message);
    return state;
  }

  enum class Kind { kRegular, kInit, kEphemeral };

  /// Nothing will start the container again.
  bool is_over(Kind kind) const { return in_.terminal || kind == Kind::kEphemeral; }

  void fill_waiting(const Container& container, ContainerStatus& status, Kind kind) const {
    auto known = in_.waiting.find(container.name);
    if (known != in_.waiting.end()) {
      status.state = waiting(known->second.reason, known->second.message);
    } else {
      bool behind_init = !pod_.spec.init_containers.empty() && (kind == Kind::kInit || !initialized_);
      status.state = waiting(behind_init ? "PodInitializing" : "ContainerCreating", "");
    }
  }

  void add_mounts(const Container& container, ContainerStatus& status) const {
    for (const auto& mount : container.volume_mounts) {
      auto& entry = status.volume_mounts.emplace_back();
      entry.name = mount.name;
      entry.mount_path = mount.mount_path;
      entry.read_only = mount.read_only;
      const bool recursive = in_.recursive_read_only && mount.recursive_read_only.value_or("Disabled") != "Disabled";
      if (mount.read_only) entry.recursive_read_only = recursive ? "Enabled" : "Disabled";
    }
  }

  ContainerStatus make_container_status(const Container& container, const ContainerStatus* old, Kind kind) const {
    ContainerStatus status;
    status.name = container.name;
    status.image = container.image;
    status.started = false;
    add_mounts(container, status);
    const cri::ContainerStatus* latest = in_.runtime.latest(container.name);
    const bool start_is_lost = latest != nullptr && latest->state == cri::ContainerState::kCreated && old != nullptr &&
                               old->container_id == reported_id(*latest) && !old->state.waiting;
    if (latest == nullptr || start_is_lost) {
      make_without_container(container, old, kind, status);
      return status;
    }
    status.image = latest->image.empty() ? container.image : latest->image;
    status.image_id = latest->image_ref;
    if (latest->user) {
      auto& user = status.user.emplace().linux.emplace();
      user.uid = latest->user->uid;
      user.gid = latest->user->gid;
      user.supplemental_groups = latest->user->supplemental_groups;
    }
    status.container_id = reported_id(*latest);
    status.restart_count = static_cast<int32_t>(latest->attempt);
    const bool outdated = kind != Kind::kEphemeral && awaits_restart(latest);
    const bool one_shot = kind == Kind::kInit && !is_restartable_init(container);
    switch (latest->state) {
      case cri::ContainerState::kRunning:
        status.state.running.emplace().started_at = time_of(latest->started_at);
        status.started = container_started(container, *latest, in_.probes);
        status.ready = !one_shot && !outdated && container_ready(container, *latest, in_.probes);
        break;
      case cri::ContainerState::kExited:
        if (one_shot && latest->exit_code == 0) status.ready = true;
        if (outdated || (in_.waiting.contains(container.name) && !is_over(kind))) {
          fill_waiting(container, status, kind);
          if (!in_.waiting.contains(container.name))
            status.state = waiting("RestartingAllContainers", "A restart rule restarts all containers of the pod");
          status.last_state = terminated(*latest);
          status.ready = false;
        } else {
          status.state = terminated(*latest);
        }
        break;
      case cri::ContainerState::kCreated:
        fill_waiting(container, status, kind);
        break;
      case cri::ContainerState::kUnknown:
        status.state.terminated.emplace();
        status.state.terminated->reason = "ContainerStatusUnknown";
        status.state.terminated->message = "The container could not be located when the pod was terminated";
        status.state.terminated->exit_code = kKilledExitCode;
        break;
    }
    if (!status.last_state.terminated) {
      const cri::ContainerStatus* before = in_.runtime.previous(container.name);
      if (before != nullptr && before->state != cri::ContainerState::kCreated) {
        status.last_state = terminated(*before);
      } else if (old != nullptr && old->container_id == status.container_id) {
        // Its own end was the last state while it waited for a restart, which has not come.
        const auto& last = old->last_state.terminated;
        if (!last || last->container_id != status.container_id) status.last_state = old->last_state;
      } else if (old != nullptr && latest->attempt > 0) {
        status.last_state = old->state.terminated ? old->state : old->last_state;
      }
    }
    return status;
  }

  bool stays_ended(const Container& container, Kind kind, int32_t exit_code) const {
    const bool init = kind == Kind::kInit;
    if (is_over(kind) || (init && initialized_ && !is_restartable_init(container))) return true;
    return !should_restart(pod_, container, init, exit_code);
  }

  /// The runtime has no trace of the container: either it was never made, or it was removed behind our back.
  void make_without_container(const Container& container, const ContainerStatus* old, Kind kind,
                              ContainerStatus& status) const {
    const bool is_complete = kind == Kind::kInit && has_completed(container);
    if (old != nullptr && is_complete && !(old->state.terminated && old->state.terminated->exit_code == 0)) {
      // It was removed before its success was reported.
      status.container_id = old->container_id;
      status.restart_count = old->restart_count;
    } else if (old != nullptr) {
      ContainerStatus lost = *old;
      if (old->state.running) {
        lost.ready = false;
        lost.started = false;
        lost.state = ContainerState();
        auto& ended = lost.state.terminated.emplace();
        ended.reason = "ContainerStatusUnknown";
        ended.message = "The container could not be located when the pod was deleted. The container used to be Running";
        ended.exit_code = kKilledExitCode;
        ended.container_id = old->container_id;
      }
      if (lost.state.terminated && stays_ended(container, kind, lost.state.terminated->exit_code)) {
        status = std::move(lost);
        return;
      }
      status.container_id = old->container_id;  // The next run counts as a restart.
      status.restart_count = old->restart_count;
      status.last_state = lost.state.terminated ? lost.state : old->last_state;
    }
    if (is_complete || (kind == Kind::kInit && initialized_ && !is_restartable_init(container))) {
      // Collected after the pod was initialized: what it reported last stays true.
      status.ready = true;
      auto& done = status.state.terminated.emplace();
      done.reason = "Completed";
      done.message =
          "Unable to get init container status from container runtime and pod has been initialized, treat it "
          "as exited normally";
      return;
    }
    fill_waiting(container, status, kind);
  }

  void make_container_statuses() {
    for (const Container& container : pod_.spec.init_containers) {
      const ContainerStatus* old = find_status(old_.init_container_statuses, container.name);
      ContainerStatus status = make_container_status(container, old, Kind::kInit);
      // It runs again for a new sandbox. The API lets nothing take its success back where the policy is not Always.
      const bool repeated = old != nullptr && old->state.terminated && old->state.terminated->exit_code == 0 &&
                            !status.state.terminated && !is_restartable_init(container);
      if (repeated && !api::can_restart_all(pod_.spec) &&
          api::after_exit(container, pod_.spec.restart_policy, 0) == api::AfterExit::kNothing)
        status.state = old->state;
      status_.init_container_statuses.push_back(std::move(status));
    }
    for (const Container& container : pod_.spec.containers) {
      status_.container_statuses.push_back(
          make_container_status(container, find_status(old_.container_statuses, container.name), Kind::kRegular));
    }
    for (const auto& ephemeral : pod_.spec.ephemeral_containers) {
      const Container container = as_container(ephemeral);
      const ContainerStatus* old = find_status(old_.ephemeral_container_statuses, container.name);
      ContainerStatus status = make_container_status(container, old, Kind::kEphemeral);
      status.ready = false;  // they serve nobody
      status.started.reset();
      status_.ephemeral_container_statuses.push_back(std::move(status));
    }
    std::ranges::sort(status_.container_statuses, {}, &ContainerStatus::name);
    std::ranges::sort(status_.ephemeral_container_statuses, {}, &ContainerStatus::name);
  }

  std::string phase() const {
    // Controllers replace a failed pod at once, so it is not reported as failed while it may still be writing.
    if (in_.failure && !in_.runtime.any_running()) return "Failed";
    if (api::is_finished(old_)) return old_.phase;
    for (const ContainerStatus& init : status_.init_container_statuses) {
      const auto& ended = init.state.terminated;
      if (ended && ended->exit_code != 0 && !should_restart(pod_, *find_init(init.name), true, ended->exit_code))
        return "Failed";
    }
    int waiting = 0, running = 0, stopped = 0, succeeded = 0;
    for (const ContainerStatus& container : status_.container_statuses) {
      if (container.state.running) {
        ++running;
      } else if (container.state.terminated) {
        ++stopped;
        if (container.state.terminated->exit_code == 0) ++succeeded;
      } else if (container.last_state.terminated) {
        ++stopped;  // it ran and waits for its next turn
      } else {
        ++waiting;
      }
    }
    if (in_.terminal && running == 0) {
      if (waiting > 0 || stopped != succeeded) return "Failed";
      return "Succeeded";
    }
    if (!initialized_ && !pod_.spec.init_containers.empty()) return "Pending";
    if (waiting > 0 || (running == 0 && repeats_initialization())) return "Pending";
    if (running > 0) return "Running";
    if (stopped == 0) return "Pending";
    if (in_.runtime.any_running()) return "Running";  // Sidecars are still ending.
    if (std::ranges::any_of(pod_.spec.containers, [this](const Container& each) { return runs_again(each); }))
      return "Running";
    return stopped == succeeded ? "Succeeded" : "Failed";
  }

  /// Of a regular container that has ended at least once.
  bool runs_again(const Container& container) const {
    const ContainerStatus& status = *find_status(status_.container_statuses, container.name);
    const auto& ended = status.state.terminated ? status.state.terminated : status.last_state.terminated;
    const cri::ContainerStatus* latest = in_.runtime.latest(container.name);
    const bool is_starting =
        status.state.waiting && latest != nullptr && latest->state == cri::ContainerState::kCreated;
    return is_starting || awaits_restart(latest) || should_restart(pod_, container, false, ended->exit_code);
  }

  const Container* find_init(std::string_view name) const {
    for (const Container& container : pod_.spec.init_containers) {
      if (container.name == name) return &container;
    }
    return nullptr;
  }

  void add_addresses() {
    if (!in_.host_ips.empty()) {
      status_.host_ip = in_.host_ips[0];
      for (const std::string& ip : in_.host_ips) status_.host_ips.emplace_back().ip = ip;
    }
    std::vector<std::string> ips = host_network(pod_) ? in_.host_ips : in_.runtime.ips();
    if (host_network(pod_) && in_.runtime.newest_sandbox() == nullptr) ips.clear();
    if (ips.empty()) {
      // A finished pod's sandbox is gone; its addresses stay on record, as upstream keeps them.
      status_.pod_ip = old_.pod_ip;
      status_.pod_ips = old_.pod_ips;
      if (in_.runtime.newest_sandbox() == nullptr && !in_.terminal && !is_terminal()) {
        status_.pod_ip.clear();
        status_.pod_ips.clear();
      }
      return;
    }
    // The node's own family first, whichever the runtime names first.
    const auto is_v6 = [](const std::string& ip) { return ip.contains(':'); };
    if (!in_.host_ips.empty()) {
      const bool v6_first = is_v6(in_.host_ips[0]);
      std::stable_partition(ips.begin(), ips.end(), [&](const std::string& ip) { return is_v6(ip) == v6_first; });
    }
    status_.pod_ip = ips[0];
    for (const std::string& ip : ips) status_.pod_ips.emplace_back().ip = ip;
  }

  bool is_terminal() const { return api::is_finished(status_); }

  void add_condition(std::string_view type, bool value, std::string reason = {}, std::string message = {}) {
    PodCondition condition;
    condition.type = std::string(type);
    condition.status = value ? "True" : "False";
    condition.reason = std::move(reason);
    condition.message = std::move(message);
    condition.observed_generation = pod_.metadata.generation;
    const PodCondition* before = api::find_condition(old_.conditions, type);
    bool same = before != nullptr && before->status == condition.status;
    condition.last_transition_time = same ? before->last_transition_time : api::Time(in_.now);
    status_.conditions.push_back(std::move(condition));
  }

  bool is_ready_to_start() const {
    const cri::SandboxStatus* sandbox = in_.runtime.newest_sandbox();
    if (sandbox == nullptr || sandbox->state != cri::SandboxState::kReady) return false;
    if (!host_network(pod_) && sandbox->ips.empty()) return false;
    // A restarted kubelet reports before it has looked at the volumes.
    return in_.has_volumes || in_.runtime.any_running() ||
           api::is_condition_true(old_.conditions, api::corev1::kPodReadyToStartContainers);
  }

  void add_conditions() {
    add_condition(api::corev1::kPodReadyToStartContainers, is_ready_to_start());
    bool succeeded = status_.phase == "Succeeded";
    // A pod stays initialized while its init containers run again, for example after RestartAllContainers.
    if (initialized_ || pod_.spec.init_containers.empty() || api::is_condition_true(old_.conditions, "Initialized")) {
      add_condition("Initialized", true, succeeded ? "PodCompleted" : "");
    } else {
      add_condition("Initialized", false, "ContainersNotInitialized",
                    fmt::format("containers with incomplete status: [{}]", join_texts(unready_init(), " ")));
    }
    std::vector<std::string> unready;
    for (const ContainerStatus& init : status_.init_container_statuses) {
      if (is_restartable_init(*find_init(init.name)) && !init.ready) unready.push_back(init.name);
    }
    for (const Container& container : pod_.spec.containers) {
      const ContainerStatus* status = find_status(std::as_const(status_).container_statuses, container.name);
      if (!status->ready) unready.push_back(container.name);
    }
    bool ready = unready.empty() && !is_terminal();
    std::string reason, message;
    if (succeeded) {
      reason = "PodCompleted";
    } else if (status_.phase == "Failed") {
      reason = "PodFailed";
      if (!unready.empty()) message.clear();
    } else if (!ready) {
      reason = "ContainersNotReady";
      message = fmt::format("containers with unready status: [{}]", join_texts(unready, " "));
    }
    add_ready_condition(ready, reason, message);
    add_condition("ContainersReady", ready, reason, message);
    add_condition("PodScheduled", true);
    if (!round_.still_running().empty() && !is_terminal()) {
      add_condition(api::corev1::kAllContainersRestarting, true, "RestartAllContainersStarted",
                    "container exited with restart policy rule");
    } else if (api::can_restart_all(pod_.spec)) {
      add_condition(api::corev1::kAllContainersRestarting, false, is_terminal() ? reason : "");
    }
    if (in_.failure && in_.failure->disruption) {
      add_condition(api::corev1::kDisruptionTarget, true, std::string(kTerminatedByKubelet), in_.failure->message);
    }
    for (const PodCondition& other : old_.conditions) {
      if (api::find_condition(status_.conditions, other.type) == nullptr) status_.conditions.push_back(other);
    }
  }

  void add_ready_condition(bool containers_ready, const std::string& reason, const std::string& message) {
    if (!containers_ready) {
      add_condition("Ready", false, reason, message);
      return;
    }
    std::vector<std::string> closed;
    for (const auto& gate : pod_.spec.readiness_gates) {
      const PodCondition* condition = api::find_condition(old_.conditions, gate.condition_type);
      if (condition == nullptr) {
        closed.push_back(
            fmt::format("corresponding condition of pod readiness gate \"{}\" does not exist.", gate.condition_type));
      } else if (condition->status != "True") {
        closed.push_back(fmt::format("the status of pod readiness gate \"{}\" is not \"True\", but {}",
                                     gate.condition_type, condition->status));
      }
    }
    if (closed.empty()) {
      add_condition("Ready", true);
    } else {
      add_condition("Ready", false, "ReadinessGatesNotReady", join_texts(closed, ", "));
    }
  }

  std::vector<std::string> unready_init() const {
    std::vector<std::string> names;
    for (const ContainerStatus& init : status_.init_container_statuses) {
      bool sidecar = is_restartable_init(*find_init(init.name));
      if (sidecar ? !init.started.value_or(false) : !init.ready) names.push_back(init.name);
    }
    return names;
  }

  const StatusInputs& in_;
  const Pod& pod_;
  const PodStatus& old_;
  const RestartRound round_;
  const size_t progress_;
  PodStatus status_;
  bool initialized_ = false;
};

}  // namespace

PodStatus make_pod_status(const StatusInputs& inputs) { return StatusMaker(inputs).make(); }

PodStatus with_conditions_of_others(PodStatus own, const PodStatus& stored) {
  const PodCondition* disruption = api::find_condition(own.conditions, api::corev1::kDisruptionTarget);
  const bool disrupts = disruption != nullptr && disruption->reason == kTerminatedByKubelet;
  const auto is_others = [disrupts](const PodCondition& condition) {
    if (disrupts && condition.type == api::corev1::kDisruptionTarget) return false;
    constexpr std::string_view kOwn[] = {"PodReadyToStartContainers",
                                         "Initialized",
                                         "Ready",
                                         "ContainersReady",
                                         "PodScheduled",
                                         api::corev1::kAllContainersRestarting,
                                         api::corev1::kPodResizePending,
                                         api::corev1::kPodResizeInProgress};
    return std::ranges::find(kOwn, condition.type) == std::end(kOwn);
  };
  std::erase_if(own.conditions, is_others);
  own.resource_claim_statuses = stored.resource_claim_statuses;
  own.extended_resource_claim_status = stored.extended_resource_claim_status;
  std::ranges::copy_if(stored.conditions, std::back_inserter(own.conditions), is_others);
  return own;
}

}  // namespace trireme::kubelet
