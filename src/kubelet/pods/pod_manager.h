#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "api/types/corev1.h"
#include "client/informer.h"
#include "kubelet/node/thresholds.h"
#include "kubelet/pods/node_services.h"
#include "kubelet/pods/pod_worker.h"

namespace trireme::kubelet {

/// Brings together who tells about pods (the API's watch, the runtime's events, a slow check of the runtime's books)
/// and the workers who act. Thread-safe.
class PodManager {
 public:
  explicit PodManager(NodeServices& node) : node_(node) {}
  ~PodManager() { stop(); }

  /// Follows the runtime. That is all that static pods need.
  void start();
  /// Takes over what runs: call once the informer has synced. Containers of pods that are gone are ended.
  void take_over(client::Informer<api::corev1::Pod>& pods);
  /// Removes the volumes, directories and groups of pods that neither the API nor the runtime has any more. Does
  /// nothing before `take_over`.
  void remove_leftovers();
  /// Ends the waits for hooks, pulls and grace periods, and starts nothing more. Containers keep running. Does not
  /// block.
  void request_stop();
  /// Also waits for the threads that follow the runtime.
  void stop();

  void on_pod(const std::shared_ptr<const api::corev1::Pod>& before,
              const std::shared_ptr<const api::corev1::Pod>& after);
  /// By pod uid; unknown ones are ignored.
  void wake(const std::string& uid);
  void volumes_changed(const std::string& uid);
  /// Both keep new pods from being admitted.
  void set_pressure(Pressure pressure);
  void set_shutdown(bool begun) { shuts_down_ = begun; }
  Pressure pressure() const;
  bool shuts_down() const { return shuts_down_; }

  /// Pods with their newest status, as /pods shows them.
  std::vector<api::corev1::Pod> pods() const;
  /// The pod that has this name in the API; null when only what is left of a former one does.
  std::shared_ptr<PodWorker> find(std::string_view ns, std::string_view name) const;
  std::shared_ptr<PodWorker> find_uid(const std::string& uid) const;
  std::vector<std::shared_ptr<PodWorker>> workers() const;
  size_t count() const;
  /// While a manifest cannot be read yet, the static pods of an earlier kubelet are no orphans.
  void set_knows_static_pods(bool knows) { knows_static_pods_ = knows; }

 private:
  void watch_runtime(std::stop_token stop);
  /// Compares the runtime's books with what was seen last; wakes the workers concerned and ends orphans.
  void relist();
  void check_loop(std::stop_token stop);
  void end_orphan(const std::string& uid);
  /// Whether it is certain that neither the API nor a manifest has this pod.
  bool is_unwanted_locked(const std::string& uid) const;
  bool stop_orphan(const RuntimePod& runtime, const cri::ContainerStatus& container);
  std::shared_ptr<PodWorker> worker(const std::string& uid) const;
  /// Fails a pod that this node must not run. Needs the mutex.
  void admit(const api::corev1::Pod& pod, PodWorker& worker);
  /// Ends other pods so that a critical one fits; false when that is impossible. Needs the mutex.
  bool make_room(const api::corev1::Pod& pod, PodWorker& worker, const api::corev1::Node& node,
                 const std::string& resource);
  /// Allocates the new resources of the pods that fit. This and the next are called with `mutex_` held.
  void admit_resizes();
  std::vector<std::shared_ptr<const api::corev1::Pod>> pods_beside(const std::string& uid) const;
  std::shared_ptr<const api::corev1::Node> own_node() const;
  void gone(const std::string& uid);

  NodeServices& node_;
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<PodWorker>> workers_;
  std::map<std::string, int> seen_states_;     ///< Container or sandbox id to its state at the last relist.
  std::map<std::string, std::string> pod_of_;  ///< Container or sandbox id to pod uid, likewise.
  std::set<std::string> orphans_;              ///< Being ended.
  std::atomic<bool> knows_static_pods_ = true;
  std::atomic<bool> events_flow_ = false;
  std::atomic<bool> shuts_down_ = false;
  Pressure pressure_;
  std::optional<Duration> relisted_at_;
  bool started_ = false;
  std::stop_source stopped_;
  std::jthread watcher_;
  std::jthread checker_;
};

}  // namespace trireme::kubelet
