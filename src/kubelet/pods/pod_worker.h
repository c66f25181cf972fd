#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "kubelet/pods/actions.h"
#include "kubelet/pods/container_runner.h"
#include "kubelet/pods/init_progress.h"
#include "kubelet/pods/node_services.h"
#include "kubelet/pods/resize.h"
#include "kubelet/pods/status.h"

namespace trireme::kubelet {

/// One pod's life on the node, from the first sight of it until nothing of it is left: a state machine that is run by
/// tasks of the pool, one at a time, whenever something that concerns it has happened. Level-triggered: each run looks
/// at what the runtime has and what the spec wants, and does what is missing.
///
/// Public calls are thread-safe and return at once.
class PodWorker : public std::enable_shared_from_this<PodWorker> {
 public:
  /// `on_gone` is called once, with the uid, when nothing of the pod is left on the node.
  PodWorker(NodeServices& node, std::shared_ptr<const api::corev1::Pod> pod,
            std::function<void(const std::string&)> on_gone);

  void update(std::shared_ptr<const api::corev1::Pod> pod);
  /// The node's answer to the resources that `pod()` asks for: they are allocated, unless there is a refusal.
  void allocate(std::optional<PodFailure> refusal);
  /// The API has no such pod any more.
  void removed();
  /// Look again.
  void wake();
  /// An object that a volume shows has changed.
  void volumes_changed();
  /// The runtime said that this container or sandbox has ended.
  void exited(const std::string& id);
  /// Ends the pod from the node's side (eviction); the status becomes Failed.
  void fail(PodFailure failure);
  /// Frees the disk space of a pod that has ended: its containers and logs. False if it runs, or was asked before.
  bool discard_containers();
  /// Nothing of the pod starts before this other one has ended: a pod that it preempts or replaces.
  void wait_for(std::weak_ptr<PodWorker> predecessor);
  /// Of a static pod: the object in the API that shows its status; null while there is none.
  void set_mirror(std::shared_ptr<const api::corev1::Pod> mirror);
  /// Corrects the Ready condition in the API, if the node controller has changed it.
  void restore_readiness();
  /// No further runs; one that is under way stops waiting for hooks and containers, which keep running.
  void stop();
  /// After `stop`: stops the containers and the sandbox without reporting it. Blocks, unlike the other calls.
  void stop_containers(Seconds longest_grace);

  std::shared_ptr<const api::corev1::Pod> pod() const;
  /// `pod()` with the resources that the node has allocated to it.
  std::shared_ptr<const api::corev1::Pod> allocated() const;
  bool wants_resize() const;
  /// Not since `removed`: its name may be another pod's by now.
  bool in_api() const;
  /// It is in the API, and has not ended or been failed: what it asks for is taken.
  bool occupies() const;
  /// Its containers have ended, and its volumes and devices are free.
  bool has_ended() const { return stage_ != Stage::kRunning; }
  /// The status as last computed, merged into the pod.
  api::corev1::Pod pod_with_status() const;
  /// How the runtime answered the last request for a sandbox; OK before the first.
  Status sandbox_outcome() const;

 private:
  enum class Stage { kRunning, kStopped, kGone };

  void run();
  void sync(const std::shared_ptr<const api::corev1::Pod>& pod);
  void terminate(const std::shared_ptr<const api::corev1::Pod>& pod);
  void clean_up(const std::shared_ptr<const api::corev1::Pod>& pod, bool in_api);
  /// Removes the pod's containers, sandboxes and logs. False if it has to be tried again.
  bool remove_containers(const api::corev1::Pod& pod);

  std::optional<RuntimePod> observe(const api::corev1::Pod& pod);
  void recheck_exits(const RuntimePod& runtime);
  void read_termination_messages(const api::corev1::Pod& pod, const RuntimePod& runtime);
  void announce_oom_kill(const api::corev1::Pod& pod, const cri::ContainerStatus& container);
  void attach_mirror_locked(std::shared_ptr<const api::corev1::Pod> mirror);
  /// Lets the running containers of a static pod keep the results of their probes that `mirror` shows.
  void inherit_probe_results(const api::corev1::Pod& pod, const api::corev1::Pod& mirror);
  void sync_probes(const std::shared_ptr<const api::corev1::Pod>& pod, const RuntimePod& runtime);
  void report(const RuntimePod& runtime, bool terminal);
  /// What a status is made of, but for the probes' verdicts.
  struct Drain {
    RuntimePod runtime;
    std::map<std::string, WaitingReason> waiting;
    std::map<std::string, std::string> termination_messages;
  };
  /// While the run waits for the containers to end, others tell whether the pod still serves.
  void report_drain();
  api::corev1::PodStatus make_status(const RuntimePod& runtime, const std::map<std::string, WaitingReason>& waiting,
                                     const std::map<std::string, std::string>& messages, bool terminal) const;
  void restore_readiness_locked();
  void publish_locked(api::corev1::PodStatus status);
  bool past_deadline(const api::corev1::Pod& pod);

  struct Prepared {
    cri::SandboxConfig sandbox;
    std::string sandbox_id;
    std::vector<std::string> ips;
    std::map<std::string, ImageOutcome> images;         ///< By container.
    std::map<std::string, ImageOutcome> volume_images;  ///< By volume.
  };
  /// Posts a few tasks to `group`, which fetch the images that the containers run or mount.
  void fetch_images(const api::corev1::Pod& pod, const std::vector<const api::corev1::Container*>& containers,
                    TaskGroup& group, Prepared& prepared);
  bool waits_for_predecessors();
  /// CPUs, memory, devices and claims. False after an event that tells why not.
  bool acquire_resources(const api::corev1::Pod& pod);
  Result<cri::SandboxConfig> sandbox_config(const api::corev1::Pod& pod, const PodActions& actions,
                                            const RuntimePod& runtime);
  bool prepare(const std::shared_ptr<const api::corev1::Pod>& pod, const PodActions& actions, const RuntimePod& runtime,
               Prepared& prepared);
  /// Policies hold before anything runs in the sandbox.
  Status admit_network(const std::shared_ptr<const api::corev1::Pod>& pod, const std::string& sandbox_id,
                       const std::vector<std::string>& ips);
  bool refresh_volumes(const api::corev1::Pod& pod, const std::vector<std::string>& ips);
  /// Brings running containers to the pod's resources. Adds to `actions` those that have to be restarted for it.
  void resize(const api::corev1::Pod& pod, const RuntimePod& runtime, PodActions& actions);
  Status apply_resize(const api::corev1::Pod& pod, const std::vector<ContainerResize>& plan);
  Status make_cgroup(const api::corev1::Pod& pod);
  void start_containers(const std::shared_ptr<const api::corev1::Pod>& pod, const PodActions& actions,
                        const RuntimePod& runtime, Prepared& prepared);
  std::string restart_key(const api::corev1::Container& container) const;
  bool in_backoff(const api::corev1::Pod& pod, const api::corev1::Container& container, const RuntimePod& runtime);
  Status kill_some(const api::corev1::Pod& pod, const std::vector<PodActions::Kill>& kills, const RuntimePod& runtime);
  Status stop_all(const api::corev1::Pod& pod, const RuntimePod& runtime, Seconds grace, const std::string& message,
                  const std::stop_token& stop);
  /// Gives the containers that are being stopped `grace_` from now on.
  void shorten_grace_locked();
  StopRecord stop_record(const std::string& container_id) const;
  /// Repeats a postStart hook that an earlier kubelet has left unfinished. True if there was one, which ends the sync.
  bool resume_post_start(const std::shared_ptr<const api::corev1::Pod>& pod, const RuntimePod& runtime);
  /// Adds to `actions` the containers whose stop was interrupted. False if it was the whole pod's, which is failed
  /// again.
  bool resume_stops(const RuntimePod& runtime, PodActions& actions);

  void forget_containers(const std::vector<std::string>& ids);
  void collect_dead(const api::corev1::Pod& pod, const RuntimePod& runtime);
  bool interrupted() const;
  void wake_after(Duration delay);
  void retry_soon();

  NodeServices& node_;
  const std::string uid_;
  const std::function<void(const std::string&)> on_gone_;

  mutable std::mutex mutex_;
  std::shared_ptr<const api::corev1::Pod> pod_;
  std::shared_ptr<const api::corev1::Pod> allocated_;
  ResizeState resize_;
  TaskPool* run_pool_ = nullptr;  ///< Chosen at the first `wake`.
  bool removed_ = false;
  bool scheduled_ = false;  ///< A run is queued or under way.
  bool again_ = false;      ///< Something happened during it.
  bool volumes_stale_ = true;
  bool terminating_ = false;
  bool discards_ = false;  ///< The containers are to be removed although the pod stays in the API.
  Seconds grace_{0};       ///< Of the termination under way.
  /// The containers that the termination waits for, each with the source that ends its preStop hook.
  std::map<std::string, std::stop_source> being_stopped_;
  std::map<std::string, int> pending_exits_;
  std::shared_ptr<const Drain> drain_;
  std::optional<PodFailure> failure_;
  Status sandbox_outcome_;
  std::vector<std::weak_ptr<PodWorker>> predecessors_;
  std::shared_ptr<const api::corev1::Pod> mirror_;
  /// A mirror from before the kubelet's start. It becomes `mirror_` when the probes have taken its results over.
  std::shared_ptr<const api::corev1::Pod> found_mirror_;
  std::optional<Duration> first_seen_;  ///< Of a new pod, until it runs.
  std::optional<api::corev1::PodStatus> status_;
  std::unique_ptr<Clock::Timer> timer_;
  std::optional<Duration> timer_due_;

  /// Deleted, removed, failed or left alone: ends pulls and postStart hooks.
  std::stop_source ending_;
  std::stop_source stopped_;  ///< Requested by `stop`.

  std::mutex drain_reports_;  ///< One at a time, the last with the last verdict. Taken before `mutex_`.

  std::atomic<Stage> stage_ = Stage::kRunning;  ///< Only the run changes it.

  // Only the run's own:
  InitRecord init_record_;
  PodVolumes volumes_;
  bool volumes_complete_ = false;  ///< All have been set up once.
  std::map<std::string, WaitingReason> waiting_;
  std::map<std::string, std::string> termination_messages_;
  std::optional<linux::CgroupLimits> cgroup_limits_;  ///< Of the pod's control group, once it has been made.
  std::string admitted_sandbox_;                      ///< The one that the network's hook has let pass.
  bool may_have_begun_stops_ = true;  ///< The previous sync or an earlier kubelet may have left a `StopRecord`.
  std::set<std::string>
      hooks_resumed_;  ///< Container ids. A hook is repeated once, even if its marker cannot be removed.
  int failures_ = 0;
};

}  // namespace trireme::kubelet
