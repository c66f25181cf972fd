#include "kubelet/pods/pod_manager.h"

#include <algorithm>
#include <charconv>

#include "api/codec.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "kubelet/cri/labels.h"
#include "kubelet/cri/unanswered.h"
#include "kubelet/node/machine.h"
#include "kubelet/pods/admission.h"
#include "kubelet/pods/container_runner.h"
#include "kubelet/resources/placement.h"
#include "kubelet/spec/priority.h"
#include "kubelet/spec/resources.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Pod;

constexpr Seconds kCheckWithEvents{30};  // the safety net under the runtime's events
constexpr Seconds kCheckWithoutEvents{1};
constexpr Seconds kReconnect{1};
constexpr int64_t kOrphanGrace = 30;  // seconds, where the container does not tell

/// What the pod granted, as its containers remember it.
Seconds orphan_grace(const cri::ContainerStatus& container) {
  std::string text = labels::value(container.annotations, labels::kPodTerminationGrace);
  int64_t seconds = kOrphanGrace;
  std::from_chars(text.data(), text.data() + text.size(), seconds);
  return Seconds(std::max<int64_t>(seconds, 1));
}

/// Keeps network policies in force for the grace period, by the labels that the sandbox was made with. Returns the pod
/// that the network must forget, or null.
std::shared_ptr<const Pod> isolate_orphan(const NodeServices& node, const RuntimePod& runtime) {
  if (!node.network.admit || runtime.ips().empty()) return nullptr;
  const cri::SandboxStatus& sandbox = *runtime.newest_sandbox();
  const auto pod = std::make_shared<Pod>();
  pod->metadata.name = sandbox.metadata.name;
  pod->metadata.namespace_ = sandbox.metadata.ns;
  pod->metadata.uid = sandbox.metadata.uid;
  for (const auto& [key, value] : sandbox.labels) pod->metadata.labels[key] = value;
  pod->spec.node_name = node.options.node_name;
  if (const Status admitted = node.network.admit(pod, runtime.ips()); !admitted.ok())
    log::warning("A deleted pod stops without its network policies", {{"uid", pod->metadata.uid}, {"error", admitted}});
  return pod;
}

}  // namespace

void PodManager::start() {
  watcher_ = named_thread("runtime-events", [this](std::stop_token stop) { watch_runtime(stop); });
  checker_ = named_thread("pod-checker", [this](std::stop_token stop) { check_loop(stop); });
}

void PodManager::take_over(client::Informer<Pod>& pods) {
  // Known pods first, so that what runs of them is no orphan.
  pods.add_handler([this](const auto& before, const auto& after) {
    // A mirror pod only shows a static one.
    const auto unless_mirror = [](const std::shared_ptr<const Pod>& pod) {
      return pod && pod->metadata.annotations.contains(api::corev1::kMirrorPodAnnotationKey) ? nullptr : pod;
    };
    on_pod(unless_mirror(before), unless_mirror(after));
  });
  {
    std::lock_guard lock(mutex_);
    started_ = true;
    admit_resizes();
  }
  relist();
  remove_leftovers();
}

void PodManager::request_stop() {
  stopped_.request_stop();
  for (const auto& worker : workers()) worker->stop();
}

void PodManager::stop() {
  request_stop();
  watcher_.request_stop();
  checker_.request_stop();
  if (watcher_.joinable()) watcher_.join();
  if (checker_.joinable()) checker_.join();
}

void PodManager::on_pod(const std::shared_ptr<const Pod>& before, const std::shared_ptr<const Pod>& after) {
  std::lock_guard lock(mutex_);
  if (stopped_.stop_requested()) return;
  if (before && (!after || after->metadata.uid != before->metadata.uid)) {
    if (auto entry = workers_.find(before->metadata.uid); entry != workers_.end()) entry->second->removed();
  }
  if (after) {
    std::shared_ptr<PodWorker>& worker = workers_[after->metadata.uid];
    if (worker) {
      worker->update(after);
    } else {
      worker = std::make_shared<PodWorker>(node_, after, [this](const std::string& uid) { gone(uid); });
      // The next version of a static pod has the same ports and files.
      if (before && is_static(*before) && workers_.contains(before->metadata.uid))
        worker->wait_for(workers_.at(before->metadata.uid));
      admit(*after, *worker);
      worker->wake();
    }
  }
  // At the start, pods arrive one by one: the others' resources are known only after the last of them.
  if (started_) admit_resizes();
}

std::vector<std::shared_ptr<const Pod>> PodManager::pods_beside(const std::string& uid) const {
  std::vector<std::shared_ptr<const Pod>> others;
  for (const auto& [other_uid, other] : workers_) {
    if (other_uid != uid && other->occupies()) others.push_back(other->allocated());
  }
  return others;
}

std::shared_ptr<const api::corev1::Node> PodManager::own_node() const {
  return node_.own_node != nullptr ? node_.own_node->get("", node_.options.node_name) : nullptr;
}

void PodManager::admit_resizes() {
  std::vector<std::pair<WantedResize, PodWorker*>> waiting;
  for (const auto& [uid, worker] : workers_) {
    if (worker->wants_resize()) waiting.push_back({{worker->pod(), worker->allocated()}, worker.get()});
  }
  std::ranges::stable_sort(waiting, is_granted_before,
                           [](const auto& each) -> const WantedResize& { return each.first; });
  // A pod that shrinks can make room for one that was deferred earlier in the same pass.
  for (bool allocated = true; std::exchange(allocated, false);) {
    for (const auto& [resize, worker] : waiting) {
      if (!worker->wants_resize() || !worker->occupies()) continue;
      const std::string& uid = resize.desired->metadata.uid;
      const auto node = own_node();
      auto refused = node ? resize_refusal(*worker->pod(), pods_beside(uid), *node) : std::nullopt;
      if (resizes_exclusive_resources(*worker->pod(), *resize.allocated, node_.options)) {
        refused =
            PodFailure{std::string(api::corev1::kPodReasonInfeasible),
                       "Resize is infeasible for Guaranteed Pods alongside a static CPU or memory manager policy"};
      }
      allocated = allocated || !refused;
      worker->allocate(std::move(refused));
    }
  }
}

void PodManager::admit(const Pod& pod, PodWorker& worker) {
  if (!awaits_admission(pod)) return;
  std::optional<PodFailure> refused = kernel_refusal(pod, apparmor_enabled(), node_.options.allowed_unsafe_sysctls);
  if (shuts_down_) refused = PodFailure::rejection("NodeShutdown", "Pod was rejected as the node is shutting down.");
  if (!refused) refused = runtime_refusal(pod, node_.features);
  if (!refused && !node_.features.selinux && has_selinux_options(pod))
    node_.events->warning(pod, "SELinuxNotEnforced",
                          "seLinuxOptions have no effect: SELinux is not enabled on this node");
  if (!refused) refused = pressure_refusal(pod, pressure_);
  if (!refused) {
    constexpr std::string_view kShortage = "OutOf";
    const auto node = own_node();
    refused = refusal(pod, pods_beside(pod.metadata.uid), node.get());
    const bool may_preempt =
        refused && refused->reason.starts_with(kShortage) && is_critical(pod) && !refusal(pod, {}, node.get());
    if (may_preempt && make_room(pod, worker, *node, refused->reason.substr(kShortage.size()))) {
      refused = refusal(pod, pods_beside(pod.metadata.uid), node.get());
    }
  }
  if (!refused) return;
  node_.events->warning(pod, refused->reason, refused->message);
  node_.metrics->rejections.add({refused->reason});
  worker.fail(*refused);
}

bool PodManager::make_room(const Pod& pod, PodWorker& worker, const api::corev1::Node& node,
                           const std::string& resource) {
  const auto victims = victims_for(pod, pods_beside(pod.metadata.uid), node);
  const PodFailure failure{"Preempting", "Preempted in order to admit critical pod", true};
  for (const auto& victim : victims) {
    node_.events->warning(*victim, failure.reason, failure.message);
    node_.metrics->preemptions.add({resource});
    workers_.at(victim->metadata.uid)->fail(failure);
    worker.wait_for(workers_.at(victim->metadata.uid));
  }
  return !victims.empty();
}

void PodManager::set_pressure(Pressure pressure) {
  const std::lock_guard lock(mutex_);
  pressure_ = pressure;
}

Pressure PodManager::pressure() const {
  const std::lock_guard lock(mutex_);
  return pressure_;
}

void PodManager::gone(const std::string& uid) {
  std::lock_guard lock(mutex_);
  workers_.erase(uid);
}

std::shared_ptr<PodWorker> PodManager::worker(const std::string& uid) const {
  std::lock_guard lock(mutex_);
  auto entry = workers_.find(uid);
  return entry == workers_.end() ? nullptr : entry->second;
}

void PodManager::wake(const std::string& uid) {
  if (auto found = worker(uid)) found->wake();
}

void PodManager::volumes_changed(const std::string& uid) {
  if (auto found = worker(uid)) found->volumes_changed();
}

std::vector<std::shared_ptr<PodWorker>> PodManager::workers() const {
  std::vector<std::shared_ptr<PodWorker>> all;
  const std::lock_guard lock(mutex_);
  for (const auto& [uid, worker] : workers_) all.push_back(worker);
  return all;
}

std::vector<Pod> PodManager::pods() const {
  std::vector<Pod> result;
  for (const auto& worker : workers()) result.push_back(worker->pod_with_status());
  return result;
}

std::shared_ptr<PodWorker> PodManager::find(std::string_view ns, std::string_view name) const {
  std::lock_guard lock(mutex_);
  for (const auto& [uid, worker] : workers_) {
    if (!worker->in_api()) continue;
    auto pod = worker->pod();
    if (pod->metadata.name == name && pod->metadata.namespace_ == ns) return worker;
  }
  return nullptr;
}

std::shared_ptr<PodWorker> PodManager::find_uid(const std::string& uid) const { return worker(uid); }

size_t PodManager::count() const {
  std::lock_guard lock(mutex_);
  return workers_.size();
}

void PodManager::watch_runtime(std::stop_token stop) {
  bool reported = false;
  while (!stop.stop_requested()) {
    Status status = node_.runtime->watch_exits(
        stop, [&] { events_flow_ = true; },
        [&](const std::string& id) {
          reported = false;
          std::string uid;
          {
            std::lock_guard lock(mutex_);
            if (auto entry = pod_of_.find(id); entry != pod_of_.end()) uid = entry->second;
          }
          if (uid.empty()) {
            // Started since the last relist.
            auto containers = node_.runtime->list_containers({id, {}, {}});
            if (containers.ok() && !containers->empty())
              uid = labels::value(containers->front().labels, labels::kPodUid);
          }
          if (uid.empty()) {
            auto sandboxes = node_.runtime->list_sandboxes({id, {}});
            if (sandboxes.ok() && !sandboxes->empty()) uid = labels::value(sandboxes->front().labels, labels::kPodUid);
          }
          if (auto found = worker(uid)) found->exited(id);
        });
    events_flow_ = false;
    if (stop.stop_requested()) return;
    if (status.is(Reason::kMethodNotAllowed)) {
      log::info("The runtime has no events; its state is polled", {});
      return;
    }
    if (!std::exchange(reported, true)) {
      log::warning("The runtime's event stream ended; reconnecting", {{"error", status}});
    }
    if (!node_.clock->sleep_for(kReconnect, stop)) return;
    relist();  // for what was missed
  }
}

void PodManager::check_loop(std::stop_token stop) {
  while (node_.clock->sleep_for(events_flow_ ? kCheckWithEvents : kCheckWithoutEvents, stop)) relist();
}

bool PodManager::is_unwanted_locked(const std::string& uid) const {
  const bool may_be_static = !uid.contains('-');  // The API's uids have hyphens.
  return started_ && !workers_.contains(uid) && (knows_static_pods_ || !may_be_static);
}

void PodManager::relist() {
  const Duration began = node_.clock->monotonic();
  auto sandboxes = node_.runtime->list_sandboxes({});
  auto containers = node_.runtime->list_containers({});
  if (!sandboxes.ok() || !containers.ok()) return;  // reported by the workers that need it
  std::set<std::string> changed;
  std::set<std::string> present;
  {
    std::lock_guard lock(mutex_);
    node_.metrics->relists.observe({}, node_.clock->monotonic() - began);
    if (const auto last = std::exchange(relisted_at_, began))
      node_.metrics->relist_intervals.observe({}, began - *last);
    std::map<std::string, int> states;
    std::map<std::string, std::string> pods;
    auto note = [&](const std::string& id, const cri::StringMap& item_labels, int state) {
      std::string uid = labels::value(item_labels, labels::kPodUid);
      if (uid.empty()) return;
      states[id] = state;
      pods[id] = uid;
      present.insert(uid);
      auto before = seen_states_.find(id);
      if (before == seen_states_.end() || before->second != state) changed.insert(uid);
    };
    for (const cri::Sandbox& sandbox : *sandboxes) note(sandbox.id, sandbox.labels, static_cast<int>(sandbox.state));
    for (const cri::Container& container : *containers) {
      note(container.id, container.labels, 10 + static_cast<int>(container.state));
    }
    for (const auto& [id, uid] : pod_of_) {
      if (!pods.contains(id)) changed.insert(uid);
    }
    seen_states_ = std::move(states);
    pod_of_ = std::move(pods);
  }
  for (const std::string& uid : changed) wake(uid);
  for (const std::string& uid : present) {
    std::lock_guard lock(mutex_);
    if (!is_unwanted_locked(uid) || stopped_.stop_requested()) continue;
    if (!orphans_.insert(uid).second) continue;
    node_.pool.post([this, uid] {
      end_orphan(uid);
      const std::lock_guard ended(mutex_);
      orphans_.erase(uid);
    });
  }
}

/// Runs the preStop hook that the container remembers. Returns whether the container may be removed.
bool PodManager::stop_orphan(const RuntimePod& runtime, const cri::ContainerStatus& container) {
  Pod pod;
  pod.metadata.name = labels::value(container.labels, labels::kPodName);
  pod.metadata.namespace_ = labels::value(container.labels, labels::kPodNamespace);
  pod.metadata.uid = labels::value(container.labels, labels::kPodUid);
  api::corev1::Container spec;
  spec.name = container.name;
  auto hook =
      api::decode_json<api::corev1::LifecycleHandler>(labels::value(container.annotations, labels::kPreStopHandler));
  if (hook.ok()) spec.lifecycle.emplace().pre_stop = std::move(*hook);
  const Status stopped = kill_container(node_, pod, &spec, container.id, orphan_grace(container),
                                        "Stopping container " + container.name, runtime.ips(), stopped_.get_token());
  return StopRecord(node_.options.root_dir, pod.metadata.uid, container.id, *node_.clock).permits_force(stopped);
}

/// The API has no such pod: it was deleted while this node was not looking.
void PodManager::end_orphan(const std::string& uid) {
  auto runtime = node_.observer.observe(uid);
  if (runtime.ok() && worker(uid) == nullptr) {
    log::info("Ending containers of a pod that is gone", {{"uid", uid}});
    const auto isolated = isolate_orphan(node_, *runtime);
    std::atomic<bool> may_still_run = false;
    TaskGroup group(node_.pool);
    for (const cri::ContainerStatus& container : runtime->containers) {
      if (container.state != cri::ContainerState::kRunning && container.state != cri::ContainerState::kUnknown)
        continue;
      group.post([&] {
        if (!stop_orphan(*runtime, container)) may_still_run = true;
      });
    }
    group.wait();
    // The next relist, or the next kubelet, resumes the grace period.
    if (may_still_run || stopped_.stop_requested()) return;
    std::vector<std::string> ids;
    for (const cri::ContainerStatus& container : runtime->containers) {
      (void)node_.runtime->remove_container(container.id);
      ids.push_back(container.id);
    }
    for (const cri::SandboxStatus& sandbox : runtime->sandboxes) {
      if (cri::is_unanswered(stop_sandbox(node_, sandbox))) return;
      (void)node_.runtime->remove_sandbox(sandbox.id);
      ids.push_back(sandbox.id);
      (void)linux::remove_tree(
          pod_log_directory(node_.options.pod_logs_dir, sandbox.metadata.ns, sandbox.metadata.name, uid));
    }
    remove_log_links(node_.options, ids);
    node_.observer.forget(ids);
    if (isolated && node_.network.forget && worker(uid) == nullptr) node_.network.forget(*isolated);
    (void)release_pod(node_, uid);  // Or later, with the leftovers.
    if (node_.cgroups) {
      for (QosClass qos : {QosClass::kGuaranteed, QosClass::kBurstable, QosClass::kBestEffort}) {
        (void)node_.cgroups->remove(qos_cgroup(node_.options.cgroup_root, qos) + "/pod" + uid);
      }
    }
  }
}

void PodManager::remove_leftovers() {
  // Asked after a folder or group was seen: a pod that is just starting has its worker before either.
  const auto is_left_over = [this](const std::string& uid) {
    const std::lock_guard lock(mutex_);
    return relisted_at_ && is_unwanted_locked(uid) && !orphans_.contains(uid) &&
           std::ranges::none_of(pod_of_, [&](const auto& entry) { return entry.second == uid; });
  };
  for (const std::string& uid : node_.volumes.pods_on_disk()) {
    // NotFound: a driver has not registered again yet.
    const Status released = is_left_over(uid) ? release_pod(node_, uid) : Status();
    if (!released.ok() && !released.is(Reason::kNotFound))
      log::warning("Could not remove a former pod's directory", {{"uid", uid}, {"error", released}});
  }
  remove_leftover_logs(node_.options, is_left_over);
  if (!node_.cgroups) return;
  for (const QosClass qos : {QosClass::kGuaranteed, QosClass::kBurstable, QosClass::kBestEffort}) {
    const std::string parent = qos_cgroup(node_.options.cgroup_root, qos);
    for (const std::string& name : node_.cgroups->children(parent)) {
      if (name.starts_with("pod") && is_left_over(name.substr(3))) (void)node_.cgroups->remove(parent + "/" + name);
    }
  }
}

}  // namespace trireme::kubelet
