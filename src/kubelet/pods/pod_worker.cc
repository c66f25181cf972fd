#include "kubelet/pods/pod_worker.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "api/codec.h"
#include "api/containers.h"
#include "api/pod_phase.h"
#include "api/version_number.h"
#include "base/cut_off.h"
#include "base/doubling.h"
#include "base/log.h"
#include "kubelet/cri/labels.h"
#include "kubelet/csi/csi_volumes.h"
#include "kubelet/logs/cri_log.h"
#include "kubelet/pods/admission.h"
#include "kubelet/pods/user_namespaces.h"
#include "kubelet/resources/allocator.h"
#include "kubelet/resources/device_health.h"
#include "kubelet/resources/resource_claims.h"
#include "kubelet/spec/priority.h"
#include "kubelet/spec/resources.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::Pod;
using api::corev1::PodStatus;

constexpr int kExitRechecks = 10;
constexpr size_t kImageTasksPerPod = 8;
constexpr std::chrono::seconds kNetworkRetry{1};  // upstream's back-off for "network is not ready"
constexpr std::chrono::minutes kVolumeRetry{1};   // an object that comes back is told of at once
constexpr Seconds kResizeRetry{10};
constexpr std::chrono::milliseconds kPredecessorCheck{100};
constexpr size_t kMaxTerminationMessage = 4096;
constexpr size_t kMaxLogMessageBytes = 2048;
constexpr size_t kMaxLogMessageLines = 80;

/// Whether the worker has anything to do about the difference. The status is its own work.
bool differs(const Pod& a, const Pod& b) {
  const auto& x = a.metadata;
  const auto& y = b.metadata;
  auto same_map = [](const auto& p, const auto& q) { return std::equal(p.begin(), p.end(), q.begin(), q.end()); };
  if (x.deletion_timestamp != y.deletion_timestamp ||
      x.deletion_grace_period_seconds != y.deletion_grace_period_seconds || !same_map(x.labels, y.labels) ||
      !same_map(x.annotations, y.annotations) || !a.spec.readiness_gates.empty()) {
    return true;
  }
  return api::encode_json(a.spec) != api::encode_json(b.spec);
}

/// The value of the metrics' label `container_type`.
const char* container_type(const Pod& pod, const std::string& name) {
  if (std::ranges::count(pod.spec.containers, name, &Container::name) > 0) return "container";
  return std::ranges::count(pod.spec.init_containers, name, &Container::name) > 0 ? "init_container"
                                                                                  : "ephemeral_container";
}

/// Fails if the group uses `limit` or more already. A limit of 0 is none.
Status check_memory_limit(const linux::Cgroups& cgroups, const std::string& group, std::string_view subject,
                          int64_t limit) {
  const auto usage = cgroups.usage(group);
  if (limit <= 0 || !usage.ok() || std::cmp_less(usage->memory_working_set_bytes, limit)) return {};
  return {Reason::kConflict,
          fmt::format("cannot decrease memory limits: attempting to set {} memory limit ({}) below current usage ({})",
                      subject, limit, usage->memory_working_set_bytes)};
}

/// Starts the watches of the objects that a restart of the pod's containers reads, so that it needs no API server.
void watch_references(NodeServices& node, const Pod& pod) {
  std::set<std::string> config_maps, secrets;
  for (const auto& each : pod.spec.image_pull_secrets) secrets.insert(each.name);
  for (const auto* containers : {&pod.spec.init_containers, &pod.spec.containers}) {
    for (const Container& container : *containers) {
      for (const auto& source : container.env_from) {
        if (source.config_map_ref) config_maps.insert(source.config_map_ref->local_object_reference.name);
        if (source.secret_ref) secrets.insert(source.secret_ref->local_object_reference.name);
      }
      for (const auto& variable : container.env) {
        const auto& source = variable.value_from;
        if (source && source->config_map_key_ref)
          config_maps.insert(source->config_map_key_ref->local_object_reference.name);
        if (source && source->secret_key_ref) secrets.insert(source->secret_key_ref->local_object_reference.name);
      }
    }
  }
  secrets.erase("");
  for (const std::string& name : config_maps)
    (void)node.objects.config_map(pod.metadata.uid, pod.metadata.namespace_, name);
  for (const std::string& name : secrets) (void)node.objects.secret(pod.metadata.uid, pod.metadata.namespace_, name);
}

}  // namespace

PodWorker::PodWorker(NodeServices& node, std::shared_ptr<const Pod> pod,
                     std::function<void(const std::string&)> on_gone)
    : node_(node),
      uid_(pod->metadata.uid),
      on_gone_(std::move(on_gone)),
      pod_(std::move(pod)),
      allocated_(with_reported_resources(pod_)) {
  if (awaits_admission(*pod_)) first_seen_ = node.clock->monotonic();
}

std::shared_ptr<const Pod> PodWorker::pod() const {
  std::lock_guard lock(mutex_);
  return pod_;
}

std::shared_ptr<const Pod> PodWorker::allocated() const {
  std::lock_guard lock(mutex_);
  return allocated_;
}

bool PodWorker::wants_resize() const {
  std::lock_guard lock(mutex_);
  return pod_ != allocated_;
}

void PodWorker::allocate(std::optional<PodFailure> refusal) {
  {
    std::lock_guard lock(mutex_);
    if (refusal && resize_.pending && refusal->message == resize_.pending->message) return;
    if (refusal) node_.events->warning(*pod_, "Resize" + refusal->reason, refusal->message);
    if (!refusal) allocated_ = pod_;
    resize_.pending = std::move(refusal);
    volumes_stale_ = true;
  }
  wake();
}

bool PodWorker::in_api() const {
  std::lock_guard lock(mutex_);
  return !removed_;
}

bool PodWorker::occupies() const {
  std::lock_guard lock(mutex_);
  return !removed_ && !failure_ && !api::is_finished(pod_->status);
}

Pod PodWorker::pod_with_status() const {
  std::lock_guard lock(mutex_);
  Pod merged = *allocated_;
  if (status_) merged.status = with_conditions_of_others(*status_, pod_->status);
  return merged;
}

void PodWorker::update(std::shared_ptr<const Pod> pod) {
  bool deleted = false;
  {
    std::lock_guard lock(mutex_);
    bool relevant = differs(*pod_, *pod);
    // Versions fall when the store has moved. A write makes the status manager learn the new ones.
    if (status_ && !is_static(*pod) &&
        api::version_number(pod->metadata.resource_version) < api::version_number(pod_->metadata.resource_version))
      node_.statuses.set(pod, *status_);
    pod_ = std::move(pod);
    allocated_ = with_resources_of(pod_, *allocated_);
    if (pod_ == allocated_) resize_.pending.reset();
    restore_readiness_locked();
    if (!relevant) return;
    volumes_stale_ = true;
    deleted = pod_->metadata.deletion_timestamp.has_value();
    if (terminating_ && pod_->metadata.deletion_grace_period_seconds && grace_of(*pod_) < grace_) {
      grace_ = grace_of(*pod_);
      shorten_grace_locked();
    }
  }
  if (deleted) ending_.request_stop();
  wake();
}

void PodWorker::removed() {
  {
    std::lock_guard lock(mutex_);
    removed_ = true;
  }
  ending_.request_stop();
  wake();
}

void PodWorker::volumes_changed() {
  {
    std::lock_guard lock(mutex_);
    volumes_stale_ = true;
  }
  wake();
}

void PodWorker::exited(const std::string& id) {
  {
    std::lock_guard lock(mutex_);
    pending_exits_[id] = 0;
  }
  wake();
}

void PodWorker::fail(PodFailure failure) {
  {
    std::lock_guard lock(mutex_);
    if (!failure_) failure_ = std::move(failure);
  }
  ending_.request_stop();
  wake();
}

bool PodWorker::discard_containers() {
  {
    const std::lock_guard lock(mutex_);
    if (!has_ended() || std::exchange(discards_, true)) return false;
  }
  wake();
  return true;
}

void PodWorker::wait_for(std::weak_ptr<PodWorker> predecessor) {
  const std::lock_guard lock(mutex_);
  predecessors_.push_back(std::move(predecessor));
}

bool PodWorker::waits_for_predecessors() {
  const std::lock_guard lock(mutex_);
  std::erase_if(predecessors_, [](const std::weak_ptr<PodWorker>& weak) {
    const auto predecessor = weak.lock();
    return !predecessor || predecessor->has_ended();
  });
  return !predecessors_.empty();
}

void PodWorker::set_mirror(std::shared_ptr<const Pod> mirror) {
  {
    const std::lock_guard lock(mutex_);
    found_mirror_.reset();
    if (mirror_ || !mirror || mirror->status.container_statuses.empty()) return attach_mirror_locked(std::move(mirror));
    found_mirror_ = std::move(mirror);
  }
  wake();
}

void PodWorker::inherit_probe_results(const Pod& pod, const Pod& mirror) {
  const auto runtime = observe(pod);
  if (!runtime) return;
  const auto reported = std::make_shared<Pod>(pod);
  reported->status = mirror.status;
  sync_probes(reported, *runtime);
}

void PodWorker::attach_mirror_locked(std::shared_ptr<const Pod> mirror) {
  const bool is_new = mirror && (!mirror_ || mirror_->metadata.uid != mirror->metadata.uid);
  if (mirror_ && (is_new || !mirror)) node_.statuses.forget(mirror_->metadata.uid);
  mirror_ = std::move(mirror);
  if (is_new && status_) node_.statuses.set(mirror_, *status_);
  if (!is_new) restore_readiness_locked();
}

void PodWorker::restore_readiness() {
  const std::lock_guard lock(mutex_);
  restore_readiness_locked();
}

void PodWorker::restore_readiness_locked() {
  const std::shared_ptr<const Pod>& object = is_static(*pod_) ? mirror_ : pod_;
  if (status_ && !removed_ && object && !node_.is_unreachable) node_.statuses.restore_readiness(object, *status_);
}

void PodWorker::stop() {
  stopped_.request_stop();
  {
    std::lock_guard lock(mutex_);
    timer_.reset();
  }
  ending_.request_stop();
}

void PodWorker::wake() {
  std::lock_guard lock(mutex_);
  if (stopped_.stop_requested()) return;
  if (scheduled_) {
    again_ = true;
    if (drain_) node_.pool.post([self = shared_from_this()] { self->report_drain(); });
    return;
  }
  scheduled_ = true;
  if (run_pool_ == nullptr) run_pool_ = failure_ || api::is_finished(pod_->status) ? node_.cleanup_pool : &node_.pool;
  run_pool_->post([self = shared_from_this()] { self->run(); });
}

void PodWorker::wake_after(Duration delay) {
  std::lock_guard lock(mutex_);
  Duration due = node_.clock->monotonic() + delay;
  // An earlier timer stays until it has fired, even if it is overdue. The sync that it starts asks for the later one
  // again.
  if (stopped_.stop_requested() || (timer_due_ && *timer_due_ <= due)) return;
  timer_due_ = due;
  // The callback must not take this worker's lock: the timer's end waits for it.
  timer_ = node_.clock->call_after(delay, [weak = weak_from_this(), &pool = node_.pool] {
    pool.post([weak] {
      const auto self = weak.lock();
      if (!self) return;
      {
        const std::lock_guard fired(self->mutex_);
        self->timer_due_.reset();
      }
      self->wake();
    });
  });
}

void PodWorker::retry_soon() {
  wake_after(doubled_times(std::chrono::milliseconds(500), failures_++, std::chrono::seconds(16)));
}

bool PodWorker::interrupted() const {
  std::lock_guard lock(mutex_);
  return stopped_.stop_requested() || removed_ || failure_ || pod_->metadata.deletion_timestamp.has_value();
}

void PodWorker::run() {
  while (true) {
    std::shared_ptr<const Pod> pod, found_mirror;
    bool removed, failed, discards;
    {
      std::lock_guard lock(mutex_);
      if (stopped_.stop_requested()) return;
      again_ = false;
      pod = allocated_;
      found_mirror = found_mirror_;
      removed = removed_;
      failed = failure_.has_value();
      discards = discards_;
    }
    bool deleted = removed || pod->metadata.deletion_timestamp.has_value();
    if (stage_ == Stage::kRunning) {
      const Duration began = node_.clock->monotonic();
      const bool ends = deleted || failed || api::is_finished(pod->status);
      if (found_mirror && !ends) inherit_probe_results(*pod, *found_mirror);
      ends ? terminate(pod) : sync(pod);
      node_.metrics->pod_syncs.observe({ends ? "kill" : "sync"}, node_.clock->monotonic() - began);
    }
    if (stage_ == Stage::kStopped && deleted) clean_up(pod, !removed);
    if (stage_ == Stage::kStopped && discards && !deleted) (void)remove_containers(*pod);
    std::lock_guard lock(mutex_);
    if (found_mirror && found_mirror_) attach_mirror_locked(std::exchange(found_mirror_, nullptr));
    if (again_ && stage_ != Stage::kGone && !stopped_.stop_requested()) continue;
    scheduled_ = false;
    return;
  }
}

std::optional<RuntimePod> PodWorker::observe(const Pod& pod) {
  auto runtime = node_.observer.observe(uid_);
  if (!runtime.ok()) {
    if (failures_ == 0) {
      log::warning("Could not read a pod's state from the runtime",
                   {{"pod", pod.metadata.name}, {"namespace", pod.metadata.namespace_}, {"error", runtime.status()}});
    }
    retry_soon();
    return std::nullopt;
  }
  recheck_exits(*runtime);
  init_record_.update(node_.options.root_dir, pod, *runtime);
  read_termination_messages(pod, *runtime);
  std::lock_guard lock(mutex_);
  track_containers(pod, *runtime, resize_.applied);
  return std::move(*runtime);
}

/// The runtime tells of an exit a little before its own books show it.
void PodWorker::recheck_exits(const RuntimePod& runtime) {
  std::optional<Duration> recheck;
  {
    std::lock_guard lock(mutex_);
    for (auto pending = pending_exits_.begin(); pending != pending_exits_.end();) {
      const std::string& id = pending->first;
      bool still_running =
          std::any_of(runtime.containers.begin(), runtime.containers.end(),
                      [&](const auto& c) { return c.id == id && c.state == cri::ContainerState::kRunning; }) ||
          std::any_of(runtime.sandboxes.begin(), runtime.sandboxes.end(),
                      [&](const auto& s) { return s.id == id && s.state == cri::SandboxState::kReady; });
      if (!still_running || ++pending->second > kExitRechecks) {
        pending = pending_exits_.erase(pending);
        continue;
      }
      Duration delay = std::chrono::milliseconds(5) * (1 << pending->second);
      recheck = recheck ? std::min(*recheck, delay) : delay;
      ++pending;
    }
  }
  if (recheck) wake_after(*recheck);
}

void PodWorker::read_termination_messages(const Pod& pod, const RuntimePod& runtime) {
  for (const cri::ContainerStatus& container : runtime.containers) {
    if (container.state != cri::ContainerState::kExited || termination_messages_.contains(container.id)) continue;
    std::string& message = termination_messages_[container.id];
    if (container.reason == "OOMKilled") announce_oom_kill(pod, container);
    if (!labels::value(container.annotations, labels::kTerminationMessagePath).empty()) {
      message =
          file_tail(node_.volumes.termination_log(uid_, container.name, container.attempt), kMaxTerminationMessage);
    }
    bool from_log = labels::value(container.annotations, labels::kTerminationMessagePolicy) == "FallbackToLogsOnError";
    if (message.empty() && from_log && container.exit_code != 0) {
      std::string directory =
          pod_log_directory(node_.options.pod_logs_dir, pod.metadata.namespace_, pod.metadata.name, uid_);
      message = log_tail(fmt::format("{}/{}/{}.log", directory, container.name, container.attempt), kMaxLogMessageLines,
                         kMaxLogMessageBytes);
    }
  }
}

void PodWorker::announce_oom_kill(const Pod& pod, const cri::ContainerStatus& container) {
  const Container* spec = api::find_container(pod, container.name);
  // Without a group that this process has made, the kill is from before its start, and has been announced.
  if (spec == nullptr || !cgroup_limits_) return;
  const auto text = [](uint64_t bytes) { return fmt::format("{}Mi", (bytes + (1 << 19)) >> 20); };
  const auto limit = static_cast<uint64_t>(resources_on_node(pod, *spec, node_.node).memory_limit_bytes);
  const uint64_t peak = node_.cgroups->details(pod_cgroup(node_.options.cgroup_root, pod)).memory_peak_bytes;
  node_.events->warning(
      container_reference(pod, *spec), "OOMKilled",
      fmt::format("Container {} ran out of memory and was killed: {}{}", container.name,
                  limit > 0 ? "its limit is " + text(limit) : "it has no limit, and the node was short of memory",
                  peak > 0 ? ", the pod's peak use was " + text(peak) : ""));
}

void PodWorker::sync_probes(const std::shared_ptr<const Pod>& pod, const RuntimePod& runtime) {
  node_.probes.sync(pod, runtime, address_of(node_, *pod, runtime.ips()));
}

void PodWorker::report(const RuntimePod& runtime, bool terminal) {
  PodStatus status = make_status(runtime, waiting_, termination_messages_, terminal);
  std::lock_guard lock(mutex_);
  publish_locked(std::move(status));
}

void PodWorker::report_drain() {
  std::lock_guard one_at_a_time(drain_reports_);
  std::shared_ptr<const Drain> drain;
  {
    std::lock_guard lock(mutex_);
    drain = drain_;
  }
  if (!drain) return;
  PodStatus status = make_status(drain->runtime, drain->waiting, drain->termination_messages, false);
  std::lock_guard lock(mutex_);
  if (drain_ == drain) publish_locked(std::move(status));
}

PodStatus PodWorker::make_status(const RuntimePod& runtime, const std::map<std::string, WaitingReason>& waiting,
                                 const std::map<std::string, std::string>& messages, bool terminal) const {
  Pod merged = pod_with_status();
  std::optional<PodFailure> failure;
  ResizeState resize;
  {
    std::lock_guard lock(mutex_);
    failure = failure_;
    resize = resize_;
  }
  StatusInputs inputs{
      merged,   runtime, waiting,           node_.probe_results, node_.host_ips.get(), messages, node_.runtime_name,
      terminal, failure, node_.clock->now()};
  const cri::SandboxStatus* sandbox = runtime.newest_sandbox();
  inputs.recursive_read_only = node_.features.of(sandbox ? sandbox->runtime_handler : "").recursive_read_only_mounts;
  inputs.has_volumes = volumes_complete_;
  PodStatus status = make_pod_status(inputs);
  report_resize(merged, runtime, resize, inputs.now, status);
  if (!terminal) report_device_health(merged, node_.allocator, node_.claims, status);
  return status;
}

void PodWorker::publish_locked(PodStatus status) {
  // A kubelet that stops has ended its probes, so it may not know that a container is ready.
  if (stopped_.stop_requested() && !api::is_finished(status)) return;
  const PodStatus& before = status_ ? *status_ : pod_->status;
  const bool same = api::encode_json(before) == api::encode_json(status);
  status_ = status;
  if (first_seen_ && status.phase == api::corev1::kPodRunning) {
    node_.metrics->pod_starts.observe({}, node_.clock->monotonic() - *std::exchange(first_seen_, std::nullopt));
  }
  const std::shared_ptr<const Pod>& object = is_static(*pod_) ? mirror_ : pod_;
  if (!same && !removed_ && object) node_.statuses.set(object, std::move(status));
}

bool PodWorker::past_deadline(const Pod& pod) {
  if (!pod.spec.active_deadline_seconds) return false;
  api::Time start;
  {
    std::lock_guard lock(mutex_);
    const PodStatus& status = status_ ? *status_ : pod_->status;
    if (!status.start_time) return false;
    start = *status.start_time;
  }
  Duration left = start.wall() + Seconds(*pod.spec.active_deadline_seconds) - node_.clock->now();
  if (left > Duration::zero()) {
    wake_after(left);
    return false;
  }
  std::lock_guard lock(mutex_);
  failure_ = PodFailure{"DeadlineExceeded", "Pod was active on the node longer than the specified deadline"};
  return true;
}

void PodWorker::sync(const std::shared_ptr<const Pod>& pod) {
  auto runtime = observe(*pod);
  if (!runtime) return;
  if (past_deadline(*pod)) {
    node_.events->normal(*pod, "DeadlineExceeded", "Pod was active on the node longer than the specified deadline");
    terminate(pod);
    return;
  }
  PodActions actions = compute_actions(*pod, *runtime, node_.probe_results);
  if (actions.finished || (may_have_begun_stops_ && !resume_stops(*runtime, actions))) {
    terminate(pod);
    return;
  }
  if (resume_post_start(pod, *runtime)) return;
  resize(*pod, *runtime, actions);
  // A start counts, because a failed postStart hook stops its container.
  may_have_begun_stops_ = !actions.kill.empty() || actions.stop_sandboxes || !actions.start.empty();
  sync_probes(pod, *runtime);
  // A container that runs again has nothing left to wait for.
  std::erase_if(waiting_, [&](const auto& entry) {
    const cri::ContainerStatus* status = runtime->latest(entry.first);
    return status != nullptr && status->state == cri::ContainerState::kRunning;
  });
  report(*runtime, false);
  if (past_deadline(*pod)) return wake();
  if (waits_for_predecessors()) return wake_after(kPredecessorCheck);

  bool acted = !actions.kill.empty();
  // A container that still runs gets no second one beside it.
  if (!kill_some(*pod, actions.kill, *runtime).ok()) return retry_soon();
  if (actions.stop_sandboxes) {
    node_.events->normal(*pod, "SandboxChanged", "Pod sandbox changed, it will be killed and re-created.");
    if (!stop_all(*pod, *runtime, grace_of(*pod), "Stopping container {}", stopped_.get_token()).ok())
      return retry_soon();
    acted = true;
  }
  if (interrupted()) return;
  // A sandbox that an earlier run of this process has left is made known, too.
  if (!admit_network(pod, actions.sandbox_id, runtime->ips()).ok()) return retry_soon();
  const bool is_adopted = !volumes_complete_ && runtime->any_running();
  if (is_adopted) watch_references(node_, *pod);
  Prepared prepared;
  if (actions.create_sandbox || !actions.start.empty()) {
    if (!prepare(pod, actions, *runtime, prepared)) {
      if (auto now = observe(*pod)) report(*now, false);
      return;
    }
    // A postStart hook may call a pod on another node, whose network policies must know this pod's address.
    const auto has_hook = [](const Container* each) { return each->lifecycle && each->lifecycle->post_start; };
    if (actions.create_sandbox && std::ranges::any_of(actions.start, has_hook)) {
      if (auto now = observe(*pod)) report(*now, false);
    }
    start_containers(pod, actions, *runtime, prepared);
    acted = true;
  } else if (!refresh_volumes(*pod, runtime->ips())) {
    retry_soon();
    return;
  }
  failures_ = 0;
  // A container whose postStart hook was interrupted must not be reported as ready.
  if (!acted || stopped_.stop_requested()) return;
  auto now = observe(*pod);
  if (!now) return;
  sync_probes(pod, *now);
  report(*now, false);
  collect_dead(*pod, *now);
  // A finished init container, or one that ended at once, is the next step's beginning; nobody tells of it when it
  // happened before this look.
  PodActions next = compute_actions(*pod, *now, node_.probe_results);
  bool progress = next.finished || std::any_of(next.start.begin(), next.start.end(), [&](const Container* container) {
                    return !waiting_.contains(container->name);
                  });
  if (progress) wake();
}

bool PodWorker::resume_post_start(const std::shared_ptr<const Pod>& pod, const RuntimePod& runtime) {
  for (const cri::ContainerStatus& each : runtime.containers) {
    const Container* container = api::find_container(*pod, each.name);
    if (each.state != cri::ContainerState::kRunning || container == nullptr || hooks_resumed_.contains(each.id) ||
        !is_post_start_unfinished(node_, *pod, *container, each.id))
      continue;
    if (!admit_network(pod, each.sandbox_id, runtime.ips()).ok()) {
      retry_soon();
      return true;
    }
    hooks_resumed_.insert(each.id);
    node_.events->warning(container_reference(*pod, *container), "PostStartHookInterrupted",
                          "PostStartHook was interrupted by a restart of the kubelet, and runs again");
    if (auto failure = run_post_start(node_, *pod, *container, each.id, runtime.ips(), ending_.get_token()))
      waiting_[each.name] = failure->waiting;
    wake();
    return true;
  }
  return false;
}

void PodWorker::resize(const Pod& pod, const RuntimePod& runtime, PodActions& actions) {
  std::vector<ContainerResize> plan;
  bool of_pod = false;
  {
    std::lock_guard lock(mutex_);
    plan = plan_resize(pod, runtime, resize_.applied);
    of_pod = pod_level_differs(pod, resize_.applied);
  }
  if ((plan.empty() && !of_pod) || actions.stop_sandboxes) return;
  // A container that is replaced anyway starts with the new resources.
  std::erase_if(plan, [&](const ContainerResize& each) {
    const bool replaced = std::ranges::count(actions.kill, each.id, &PodActions::Kill::container_id) > 0;
    if (replaced || !each.restart) return replaced;
    const std::string& name = each.container->name;
    actions.kill.push_back({each.id, name, fmt::format("Container {} resize requires restart", name), std::nullopt});
    actions.start.push_back(each.container);
    return true;
  });
  if (plan.empty() && !of_pod) return;
  const Status applied = apply_resize(pod, plan);
  if (applied.ok()) {
    node_.events->normal(pod, "ResizeCompleted", "Pod resize completed");
  } else {
    node_.events->warning(pod, "ResizeError", applied.message());
    wake_after(kResizeRetry);
  }
  std::lock_guard lock(mutex_);
  resize_.error = applied.message();
  if (applied.ok()) note_pod_level_applied(pod, resize_.applied);
}

Status PodWorker::apply_resize(const Pod& pod, const std::vector<ContainerResize>& plan) {
  if (node_.cgroups) {
    const std::string group = pod_cgroup(node_.options.cgroup_root, pod);
    if (pod.spec.resources)
      TRY(check_memory_limit(*node_.cgroups, group, "pod", pod_limits(pod).memory_bytes.value_or(0)));
    for (const ContainerResize& each : plan) {
      TRY(check_memory_limit(*node_.cgroups, container_cgroup(*node_.cgroups, group, each.id),
                             fmt::format("container \"{}\"", each.container->name),
                             resources_on_node(pod, *each.container, node_.node).memory_limit_bytes));
    }
    // The kernel refuses a container more CPU than its pod has, so the pod has no quota until all have changed.
    cgroup_limits_.reset();
    TRY(node_.cgroups->apply(group, {.cpu_quota_us = -1}));
  }
  for (const ContainerResize& each : plan) {
    cri::Resources wanted = resources_on_node(pod, *each.container, node_.node);
    if (node_.allocator != nullptr && !node_.allocator->placement(uid_)[each.container->name].cpus.empty())
      wanted.cpu_quota = wanted.cpu_period = 0;  // A container with its own CPUs was created without a quota.
    TRY(node_.runtime->update_container(each.id, wanted));
    std::lock_guard lock(mutex_);
    resize_.applied[each.id] = wanted_resources(pod, *each.container);
  }
  return make_cgroup(pod);
}

Status PodWorker::make_cgroup(const Pod& pod) {
  linux::CgroupLimits limits = pod_limits(pod);
  if (node_.options.pod_pids_limit > 0) limits.pids = node_.options.pod_pids_limit;
  const Placement placement = node_.allocator != nullptr ? node_.allocator->placement(uid_) : Placement();
  const bool has_own_cpus =
      std::ranges::any_of(placement, [](const auto& container) { return !container.second.cpus.empty(); });
  if (has_own_cpus || !node_.options.cpu_cfs_quota) limits.cpu_quota_us.reset();
  limits.cpu_period_us = static_cast<uint64_t>(node_.node.cpu_period_us);
  if (limits.cpu_quota_us) limits.cpu_quota_us = quota_per_period(*limits.cpu_quota_us, node_.node.cpu_period_us);
  if (!node_.cgroups || cgroup_limits_ == limits) return {};
  const Duration began = node_.clock->monotonic();
  std::string path = pod_cgroup(node_.options.cgroup_root, pod);
  TRY(node_.cgroups->create(path));
  TRY(node_.cgroups->apply(path, limits));
  node_.metrics->cgroup_calls.observe({"create"}, node_.clock->monotonic() - began);
  cgroup_limits_ = limits;
  return {};
}

bool PodWorker::refresh_volumes(const Pod& pod, const std::vector<std::string>& ips) {
  bool current;
  {
    std::lock_guard lock(mutex_);
    current = !volumes_stale_ && (!volumes_.renew_at || node_.clock->now() < *volumes_.renew_at);
    volumes_stale_ = false;
  }
  if (!current) {
    const Duration began = node_.clock->monotonic();
    auto volumes = node_.volumes.set_up(pod, downward_context(node_, pod, ips), ending_.get_token());
    node_.metrics->storage_calls.observe({"volume_mount", volumes.ok() ? "success" : "fail-unknown"},
                                         node_.clock->monotonic() - began);
    if (!volumes.ok()) {
      if (!interrupted()) node_.events->warning(pod, "FailedMount", volumes.status().message());
      if (std::ranges::count(volumes.status().details().causes, kAttachmentLimitExceeded, &StatusCause::type) > 0)
        fail(PodFailure::rejection(kAttachmentLimitExceeded, volumes.status().message()));
      {
        std::lock_guard lock(mutex_);
        volumes_stale_ = true;
      }
      // A Secret that is gone does not take away what running containers, and their successors, have of it.
      if (volumes_complete_) wake_after(kVolumeRetry);
      return volumes_complete_;
    }
    volumes_ = std::move(*volumes);
    volumes_complete_ = true;
    if (volumes_.wants_refresh) volumes_.renew_at = node_.clock->now() + kVolumeRetry - Seconds(1);
  }
  // Each time: there is one timer, and an earlier wake has taken it. A token that could not be renewed is due already.
  if (volumes_.renew_at) wake_after(std::max<Duration>(*volumes_.renew_at - node_.clock->now(), kVolumeRetry));
  return true;
}

bool PodWorker::acquire_resources(const Pod& pod) {
  const Status allocated = node_.allocator != nullptr ? node_.allocator->allocate(pod) : Status();
  if (allocated.is(Reason::kForbidden) && !allocated.details().name.empty()) {
    node_.events->warning(pod, allocated.details().name, allocated.message());
    fail(PodFailure::rejection(allocated.details().name, allocated.message()));
    return false;
  }
  // Upstream rejects the pod. Here it waits, because the plugin may still be starting, or another pod ending.
  if (!allocated.ok()) node_.events->warning(pod, "FailedAllocation", "Allocate failed due to " + allocated.message());
  const Status prepared = allocated.ok() && node_.claims != nullptr ? node_.claims->prepare(pod) : Status();
  if (!prepared.ok())
    node_.events->warning(pod, "FailedPrepareDynamicResources",
                          "Failed to prepare dynamic resources: " + prepared.message());
  return allocated.ok() && prepared.ok();
}

Result<cri::SandboxConfig> PodWorker::sandbox_config(const Pod& pod, const PodActions& actions,
                                                     const RuntimePod& runtime) {
  TRY(check_host_name(pod, node_.options.cluster_domain));
  TRY_ASSIGN(std::string handler,
             actions.create_sandbox ? runtime_handler(node_, pod) : runtime.newest_sandbox()->runtime_handler);
  if (!pod.spec.host_users.value_or(true)) {
    if (node_.user_namespaces == nullptr || !node_.features.of(handler).user_namespaces) {
      return Status::bad_request(fmt::format("RuntimeClass handler \"{}\" does not support user namespaces", handler));
    }
    if (node_.prepare_user_namespace) TRY(node_.prepare_user_namespace());
    TRY(node_.user_namespaces->assign(uid_));
  }
  const NodeContext context = node_context(node_, pod);
  if (actions.create_sandbox) {
    TRY(check_bandwidth(pod));
    std::vector<DnsWarning> warnings;
    (void)pod_dns(pod, context, &warnings);
    for (const DnsWarning& warning : warnings) node_.events->warning(pod, warning.reason, warning.message);
  }
  cri::SandboxConfig config = make_sandbox_config(pod, actions.sandbox_attempt, context);
  config.runtime_handler = std::move(handler);
  if (node_.network.sync_host_ports) move_host_ports_to_annotation(config);
  return config;
}

void PodWorker::fetch_images(const Pod& pod, const std::vector<const Container*>& containers, TaskGroup& group,
                             Prepared& prepared) {
  std::array<std::vector<std::pair<WantedImage, ImageOutcome*>>, kImageTasksPerPod> shares;
  size_t count = 0;
  const auto fetch = [&](WantedImage wanted, ImageOutcome& outcome) {
    shares[count++ % shares.size()].emplace_back(std::move(wanted), &outcome);
  };
  std::map<std::string, WantedImage> of_volumes;
  for (const Container* container : containers) {
    fetch(image_of(pod, *container), prepared.images[container->name]);
    of_volumes.merge(volume_images_of(pod, *container));
  }
  for (auto& [volume, wanted] : of_volumes) fetch(std::move(wanted), prepared.volume_images[volume]);
  for (auto& share : shares) {
    if (share.empty()) continue;
    group.post([this, &pod, &sandbox = prepared.sandbox, share = std::move(share)] {
      const auto secrets = [&] { return pull_secrets(node_, pod); };
      for (const auto& [wanted, outcome] : share)
        *outcome = node_.images.ensure(wanted, secrets, sandbox, ending_.get_token());
    });
  }
}

/// What must stand before containers can start. Independent things are done side by side: the sandbox (with its
/// network), the volumes, and the images.
bool PodWorker::prepare(const std::shared_ptr<const Pod>& pod, const PodActions& actions, const RuntimePod& runtime,
                        Prepared& prepared) {
  if (!acquire_resources(*pod)) {
    retry_soon();
    return false;
  }
  if (Status status = make_cgroup(*pod); !status.ok()) {
    node_.events->warning(*pod, "FailedCreatePodContainer",
                          "unable to ensure pod container exists: " + status.message());
    retry_soon();
    return false;
  }
  if (actions.create_sandbox && node_.network.ready && !host_network(*pod)) {
    if (Status status = node_.network.ready(); !status.ok()) {
      node_.events->warning(*pod, "NetworkNotReady", "network is not ready: " + status.message());
      wake_after(kNetworkRetry);
      return false;
    }
  }
  auto sandbox = sandbox_config(*pod, actions, runtime);
  const bool has_user_namespace = !pod->spec.host_users.value_or(true);
  if (!sandbox.ok()) {
    if (actions.create_sandbox) node_.metrics->count_sandbox(has_user_namespace, true);
    node_.events->warning(*pod, "FailedCreatePodSandBox",
                          "Failed to create pod sandbox: " + sandbox.status().message());
    retry_soon();
    return false;
  }
  prepared.sandbox = std::move(*sandbox);
  prepared.sandbox_id = actions.sandbox_id;
  prepared.ips = runtime.ips();

  std::vector<const Container*> due;
  for (const Container* container : actions.start) {
    if (!in_backoff(*pod, *container, runtime)) due.push_back(container);
  }
  // Running containers use the volumes, too. A pod that waits for a volume must not ask the registry at each retry.
  if (!actions.create_sandbox && (due.empty() || !volumes_complete_)) {
    if (!refresh_volumes(*pod, prepared.ips)) {
      retry_soon();
      return false;
    }
    if (due.empty()) return true;
  }
  bool volumes_ready = false;
  Status sandbox_status;
  {
    TaskGroup group(node_.pool);
    // Its own copy: a new sandbox brings other addresses meanwhile.
    group.post([&, ips = prepared.ips] { volumes_ready = refresh_volumes(*pod, ips); });
    fetch_images(*pod, due, group, prepared);
    if (actions.create_sandbox) {
      sandbox_status = linux::make_dirs(prepared.sandbox.log_directory);
      if (sandbox_status.ok()) {
        auto id = node_.runtime->run_sandbox(prepared.sandbox);
        if (id.ok()) prepared.sandbox_id = *id;
        sandbox_status = id.status();
        if (!id.ok() && !is_cut_off()) node_.images.restore(node_.features.sandbox_image);
      }
      if (sandbox_status.ok()) {
        auto status = node_.runtime->sandbox_status(prepared.sandbox_id);
        if (status.ok()) prepared.ips = status->ips;
        sandbox_status = status.status();
      }
      node_.metrics->count_sandbox(has_user_namespace, !sandbox_status.ok());
      const std::lock_guard lock(mutex_);
      sandbox_outcome_ = sandbox_status;
    }
    if (sandbox_status.ok()) sandbox_status = admit_network(pod, prepared.sandbox_id, prepared.ips);
    if (sandbox_status.ok() && prepared.sandbox.annotations.contains(std::string(labels::kHostPorts)))
      sandbox_status = node_.network.sync_host_ports();
  }
  if (!sandbox_status.ok()) {
    node_.events->warning(*pod, "FailedCreatePodSandBox", "Failed to create pod sandbox: " + sandbox_status.message());
    log::warning("Could not create a pod's sandbox",
                 {{"pod", pod->metadata.name}, {"namespace", pod->metadata.namespace_}, {"error", sandbox_status}});
    retry_soon();
    return false;
  }
  if (!volumes_ready) {
    retry_soon();
    return false;
  }
  auto host_file = host_network(*pod) ? linux::read_file("/etc/hosts") : Result<std::string>(std::string());
  Status hosts = node_.volumes.write_hosts_file(
      *pod, hosts_file(*pod, prepared.ips, host_names(*pod, node_.options.cluster_domain),
                       host_file.ok() ? *host_file : std::string()));
  if (!hosts.ok()) {
    node_.events->warning(*pod, "FailedMount", hosts.message());
    retry_soon();
    return false;
  }
  return true;
}

Status PodWorker::admit_network(const std::shared_ptr<const Pod>& pod, const std::string& sandbox_id,
                                const std::vector<std::string>& ips) {
  if (!node_.network.admit || host_network(*pod) || sandbox_id.empty() || sandbox_id == admitted_sandbox_) return {};
  if (!pod->metadata.annotations.contains(labels::kTestPod)) TRY(node_.network.admit(pod, ips));
  admitted_sandbox_ = sandbox_id;
  return {};
}

Status PodWorker::sandbox_outcome() const {
  const std::lock_guard lock(mutex_);
  return sandbox_outcome_;
}

/// A new image or new resources end the back-off, because either may remove the cause of the failures.
std::string PodWorker::restart_key(const Container& container) const {
  return fmt::format("{}/{}/{}/{}", uid_, container.name, container_hash(container),
                     api::encode_json(container.resources));
}

bool PodWorker::in_backoff(const Pod& pod, const Container& container, const RuntimePod& runtime) {
  // Not the latest: that one may have run until it was killed a moment ago, for a probe.
  const cri::ContainerStatus* last = runtime.latest_exited(container.name);
  if (last == nullptr) return false;
  const std::string key = restart_key(container);
  Duration wait = node_.restarts.remaining(key, wall_time(last->finished_at));
  if (wait <= Duration::zero()) return false;
  auto delay = std::chrono::duration_cast<Seconds>(node_.restarts.delay(key));
  int64_t minutes = delay.count() / 60;
  std::string text =
      minutes > 0 ? fmt::format("{}m{}s", minutes, delay.count() % 60) : fmt::format("{}s", delay.count());
  waiting_[container.name] = {
      "CrashLoopBackOff", fmt::format("back-off {} restarting failed container={} pod={}_{}({})", text, container.name,
                                      pod.metadata.name, pod.metadata.namespace_, uid_)};
  node_.events->warning(container_reference(pod, container), "BackOff",
                        fmt::format("Back-off restarting failed container {} in pod {}_{}({})", container.name,
                                    pod.metadata.name, pod.metadata.namespace_, uid_));
  wake_after(wait);
  return true;
}

void PodWorker::start_containers(const std::shared_ptr<const Pod>& pod, const PodActions& actions,
                                 const RuntimePod& runtime, Prepared& prepared) {
  for (const Container* container : actions.start) {
    if (interrupted()) return;
    auto image = prepared.images.find(container->name);
    if (image == prepared.images.end()) continue;  // in back-off
    std::optional<ImageFailure> missing = image->second.failure;
    for (const auto& [volume, wanted] : volume_images_of(*pod, *container)) {
      const ImageOutcome& outcome = prepared.volume_images.at(volume);
      if (!missing) missing = outcome.failure;
      volumes_.images[volume] = outcome.ref;
    }
    if (missing) {
      waiting_[container->name] = {missing->reason, missing->message};
      wake_after(std::max<Duration>(missing->retry_after, Seconds(1)));
      continue;
    }
    const cri::ContainerStatus* last = runtime.latest(container->name);
    uint32_t attempt = last == nullptr ? 0 : last->attempt + 1;
    if (last == nullptr) {
      // Collected behind our back: the count goes on from what was reported.
      Pod merged = pod_with_status();
      for (const auto* list : {&merged.status.container_statuses, &merged.status.init_container_statuses}) {
        for (const auto& status : *list) {
          if (status.name == container->name && !status.container_id.empty()) {
            attempt = static_cast<uint32_t>(status.restart_count) + 1;
          }
        }
      }
    }
    if (const cri::ContainerStatus* ended = runtime.latest_exited(container->name)) {
      node_.restarts.next(restart_key(*container), wall_time(ended->finished_at));
    }
    StartRequest request{*pod,
                         *container,
                         attempt,
                         prepared.sandbox_id,
                         prepared.sandbox,
                         volumes_,
                         image->second,
                         prepared.ips,
                         ending_.get_token(),
                         runtime,
                         node_.features.of(prepared.sandbox.runtime_handler),
                         actions.round};
    const std::string type = container_type(*pod, container->name);
    node_.metrics->containers.add({type});
    if (auto failure = start_container(node_, request)) {
      node_.metrics->container_errors.add({failure->waiting.reason, type});
      if (actions.create_sandbox && !pod->spec.host_users.value_or(true)) node_.metrics->user_namespaced_errors.add({});
      waiting_[container->name] = failure->waiting;
      wake_after(failure->retry_after);
    } else {
      waiting_.erase(container->name);
    }
  }
}

}  // namespace trireme::kubelet
