// The part of PodWorker that stops containers and removes what a pod leaves.

#include <fmt/format.h>

#include <algorithm>

#include "api/containers.h"
#include "base/log.h"
#include "kubelet/pods/pod_worker.h"
#include "kubelet/resources/resource_claims.h"
#include "kubelet/spec/resources.h"
#include "kubelet/spec/stop_order.h"
#include "linux/file.h"
#include "linux/process.h"
#include "net/either_stop.h"

namespace trireme::kubelet {
namespace {

Status first_failure(const std::vector<Status>& results) {
  const auto failed = std::ranges::find_if(results, [](const Status& status) { return !status.ok(); });
  return failed == results.end() ? Status() : *failed;
}

}  // namespace

StopRecord PodWorker::stop_record(const std::string& container_id) const {
  return {node_.options.root_dir, uid_, container_id, *node_.clock};
}

bool PodWorker::resume_stops(const RuntimePod& runtime, PodActions& actions) {
  for (const cri::ContainerStatus& container : runtime.containers) {
    if (container.state != cri::ContainerState::kRunning) continue;
    const StopRecord record = stop_record(container.id);
    if (record.failure()) {
      fail(*record.failure());
      return false;
    }
    const bool is_planned =
        actions.stop_sandboxes || std::ranges::count(actions.kill, container.id, &PodActions::Kill::container_id) > 0;
    if (record.has_begun() && !is_planned)
      actions.kill.push_back(
          {container.id, container.name, "Stopping container " + container.name, record.remaining().count()});
  }
  return true;
}

void PodWorker::shorten_grace_locked() {
  for (const auto& entry : being_stopped_) {
    node_.pool.post([self = shared_from_this(), id = entry.first, hook = entry.second, grace = grace_]() mutable {
      if (StopRecord record = self->stop_record(id); record.has_begun()) record.begin(grace);
      if (stop_container(self->node_, id, grace, self->stopped_.get_token()).ok()) hook.request_stop();
    });
  }
}

Status PodWorker::kill_some(const Pod& pod, const std::vector<PodActions::Kill>& kills, const RuntimePod& runtime) {
  std::vector<Status> results(kills.size());
  TaskGroup group(node_.pool);
  for (size_t i = 0; i < kills.size(); ++i) {
    group.post([&, i] {
      const PodActions::Kill& kill = kills[i];
      const Seconds grace = kill.grace ? Seconds(*kill.grace) : grace_of(pod);
      const Container* container = api::find_container(pod, kill.name);
      if (kill.without_hook) node_.events->normal(container_reference(pod, *container), "Killing", kill.message);
      results[i] = kill_container(node_, pod, kill.without_hook ? nullptr : container, kill.container_id, grace,
                                  kill.message, runtime.ips(), stopped_.get_token());
    });
  }
  group.wait();
  return first_failure(results);
}

/// Begins all preStop hooks at once. Stops the containers side by side, then the sidecars, the last one first, then the
/// sandboxes. The grace period is for all of them together.
Status PodWorker::stop_all(const Pod& pod, const RuntimePod& runtime, Seconds grace, const std::string& message,
                           const std::stop_token& stop) {
  std::optional<PodFailure> failure;
  {
    std::lock_guard lock(mutex_);
    grace_ = grace;
    failure = failure_;
  }
  auto running = [](const cri::ContainerStatus& container) {
    return container.state == cri::ContainerState::kRunning || container.state == cri::ContainerState::kUnknown;
  };
  const Duration began = node_.clock->monotonic();
  std::vector<Status> results(runtime.containers.size());
  std::map<std::string, StopRecord> records;  // By container id, as `sidecar_hooks`.
  for (const cri::ContainerStatus& container : runtime.containers) {
    if (running(container))
      records.emplace(container.id, stop_record(container.id)).first->second.begin(grace, failure);
  }
  const auto run_hook = [&](const cri::ContainerStatus& container) {
    std::unique_lock lock(mutex_);
    const net::EitherStop hook_ends(stop, being_stopped_[container.id].get_token());
    lock.unlock();
    if (const auto spec = find_any_container(pod, container.name)) {
      run_pre_stop(node_, pod, *spec, container.id, records.at(container.id),
                   fmt::format(fmt::runtime(message), container.name), runtime.ips(), hook_ends.token());
    }
  };
  std::map<std::string, TaskGroup> sidecar_hooks;
  for (const cri::ContainerStatus& container : runtime.containers) {
    if (running(container) && stop_order::turn_of(pod, container.name) > 0)
      sidecar_hooks.try_emplace(container.id, node_.pool).first->second.post([&] { run_hook(container); });
  }
  const auto end = [&](const cri::ContainerStatus& container) {
    sidecar_hooks.contains(container.id) ? sidecar_hooks.at(container.id).wait() : run_hook(container);
    std::unique_lock lock(mutex_);
    const Seconds left = grace_ - std::chrono::duration_cast<Seconds>(node_.clock->monotonic() - began);
    lock.unlock();
    Status status = stop_container(node_, container.id, std::min(left, records.at(container.id).remaining()), stop);
    lock.lock();
    being_stopped_.erase(container.id);
    return status;
  };
  for (size_t turn = 0; turn <= pod.spec.init_containers.size(); ++turn) {
    TaskGroup group(node_.pool);
    for (size_t i = 0; i < runtime.containers.size(); ++i) {
      const cri::ContainerStatus& container = runtime.containers[i];
      if (!running(container) || stop_order::turn_of(pod, container.name) != turn) continue;
      group.post([&, i] { results[i] = end(runtime.containers[i]); });
    }
    group.wait();
    for (size_t i = 0; i < results.size(); ++i) {
      if (!results[i].ok() && !records.at(runtime.containers[i].id).permits_force(results[i])) return results[i];
    }
  }
  // Stopping a sandbox would kill the containers whose grace period is not over.
  if (stop.stop_requested()) return Status::timeout("the stop of the pod was cancelled");
  for (const cri::SandboxStatus& sandbox : runtime.sandboxes) {
    Status status = stop_sandbox(node_, sandbox);
    if (!status.ok() && !status.is(Reason::kNotFound)) {
      log::warning("Could not stop a pod's sandbox", {{"pod", pod.metadata.name}, {"error", status}});
      results.push_back(std::move(status));
    }
  }
  return first_failure(results);
}

void PodWorker::stop_containers(Seconds longest_grace) {
  const std::shared_ptr<const Pod> current = pod();
  const auto runtime = node_.observer.observe(uid_);
  if (!runtime.ok() || has_ended()) return;
  (void)stop_all(*current, *runtime, std::min(grace_of(*current), longest_grace),
                 "Stopping container {} for a shutdown", {});
}

void PodWorker::forget_containers(const std::vector<std::string>& ids) {
  for (const std::string& id : ids) {
    termination_messages_.erase(id);
    stop_record(id).remove();
    node_.probe_results.erase(id, ProbeKind::kStartup);  // This result outlives its probe.
  }
  node_.observer.forget(ids);
}

/// Keeps the newest dead container of each name and the newest sandbox; the rest goes.
void PodWorker::collect_dead(const Pod& pod, const RuntimePod& runtime) {
  std::vector<std::string> gone;
  std::map<std::string, int> dead;
  for (const cri::ContainerStatus& container : runtime.containers) {
    if (container.state != cri::ContainerState::kExited) continue;
    // One dead container stays per name, for its logs and its last state.
    if (++dead[container.name] <= 1) continue;
    if (!node_.runtime->remove_container(container.id).ok()) continue;
    gone.push_back(container.id);
    std::string directory =
        pod_log_directory(node_.options.pod_logs_dir, pod.metadata.namespace_, pod.metadata.name, uid_);
    for (const std::string& name : linux::list_dir(directory + "/" + container.name)) {
      // "3.log", and what rotation made of it
      if (name.starts_with(fmt::format("{}.log", container.attempt))) {
        (void)linux::remove_tree(fmt::format("{}/{}/{}", directory, container.name, name));
      }
    }
  }
  for (size_t i = 1; i < runtime.sandboxes.size(); ++i) {
    const cri::SandboxStatus& sandbox = runtime.sandboxes[i];
    bool used = std::any_of(runtime.containers.begin(), runtime.containers.end(), [&](const auto& container) {
      return container.sandbox_id == sandbox.id && std::find(gone.begin(), gone.end(), container.id) == gone.end();
    });
    if (used || sandbox.state == cri::SandboxState::kReady) continue;
    if (node_.runtime->remove_sandbox(sandbox.id).ok()) gone.push_back(sandbox.id);
  }
  remove_log_links(node_.options, gone);
  forget_containers(gone);
}

void PodWorker::terminate(const std::shared_ptr<const Pod>& pod) {
  auto runtime = observe(*pod);
  if (!runtime) return;
  sync_probes(pod, *runtime);  // A restarted kubelet has not started its probes yet.
  node_.probes.stop_liveness_and_startup(uid_);
  if (!runtime->ips().empty()) (void)admit_network(pod, runtime->newest_sandbox()->id, runtime->ips());
  Seconds grace = grace_of(*pod);
  {
    std::lock_guard lock(mutex_);
    terminating_ = true;
    if (failure_ && failure_->grace) grace = std::min<Seconds>(grace, *failure_->grace);
    if (pod->metadata.deletion_timestamp) {
      drain_ = std::make_shared<Drain>(Drain{*runtime, waiting_, termination_messages_});
    }
  }
  report_drain();
  const Status stopped = stop_all(*pod, *runtime, grace, "Stopping container {}", stopped_.get_token());
  {
    std::lock_guard lock(mutex_);
    drain_.reset();
  }
  if (!stopped.ok()) {
    if (!stopped_.stop_requested())
      node_.events->warning(*pod, "FailedKillPod", "error killing pod: " + stopped.message());
    return retry_soon();
  }
  auto after = observe(*pod);
  if (!after) return;
  if (after->any_running()) {
    retry_soon();
    return;
  }
  node_.probes.remove_pod(uid_);
  // The controller hands a claim's devices to the next pod when this one is reported as ended.
  if (Status status = node_.claims != nullptr ? node_.claims->unprepare(uid_) : Status(); !status.ok()) {
    node_.events->warning(*pod, "FailedUnprepareDynamicResources", status.message());
    return retry_soon();
  }
  report(*after, true);
  if (Status status = release_pod(node_, uid_); !status.ok()) {
    node_.events->warning(*pod, "FailedUnmount", status.message());
    if (failures_ == 0)
      log::warning("Could not release a pod's volumes and devices; will try again",
                   {{"pod", pod->metadata.name}, {"error", status}});
    retry_soon();
    return;
  }
  if (node_.cgroups) {
    const std::string cgroup = pod_cgroup(node_.options.cgroup_root, *pod);
    // A runtime that died while it started a container leaves processes that it no longer knows.
    for (const pid_t pid : node_.cgroups->processes(cgroup)) linux::terminate_process(pid, {});
    if (Status status = node_.cgroups->remove(cgroup); !status.ok()) {
      log::debug("Could not remove a pod's cgroup; will try again", {{"pod", pod->metadata.name}, {"error", status}});
      retry_soon();
      return;
    }
  }
  // An eviction frees no disk space while the writable layers and logs are kept.
  if (pod_with_status().status.reason == "Evicted" && !remove_containers(*pod)) return;
  node_.restarts.forget_prefix(uid_ + "/");
  node_.images.forget_pod(uid_);
  stage_ = Stage::kStopped;
  wake();  // deletion may have been asked for meanwhile
}

bool PodWorker::remove_containers(const Pod& pod) {
  auto runtime = observe(pod);
  if (!runtime) return false;
  std::vector<std::string> gone;
  for (const cri::ContainerStatus& container : runtime->containers) {
    (void)node_.runtime->remove_container(container.id);
    gone.push_back(container.id);
  }
  for (const cri::SandboxStatus& sandbox : runtime->sandboxes) {
    Status status = node_.runtime->remove_sandbox(sandbox.id);
    if (!status.ok() && !status.is(Reason::kNotFound)) {
      retry_soon();
      return false;
    }
    gone.push_back(sandbox.id);
  }
  forget_containers(gone);
  (void)linux::remove_tree(
      pod_log_directory(node_.options.pod_logs_dir, pod.metadata.namespace_, pod.metadata.name, uid_));
  remove_log_links(node_.options, gone);
  return true;
}

void PodWorker::clean_up(const std::shared_ptr<const Pod>& pod, bool in_api) {
  if (in_api) {
    node_.statuses.finish(this->pod());
  } else {
    node_.statuses.forget(uid_);
    set_mirror(nullptr);
  }
  if (!remove_containers(*pod)) return;
  if (node_.network.forget) node_.network.forget(*pod);
  stage_ = Stage::kGone;
  on_gone_(uid_);
}

}  // namespace trireme::kubelet
