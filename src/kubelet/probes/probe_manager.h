#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "base/task_pool.h"
#include "client/event_recorder.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/cri/runtime_pod.h"
#include "kubelet/probes/results.h"

namespace trireme::kubelet {

/// Probes the containers that run. Each probe has one timer and, while it is under way, one task of the pool.
/// Thread-safe.
class ProbeManager {
 public:
  /// `on_change` gets the uid of a pod of which a verdict changed; it only enqueues.
  ProbeManager(std::shared_ptr<cri::Runtime> runtime, std::shared_ptr<Clock> clock, TaskPool& pool,
               client::EventRecorder* events, ProbeResults& results, std::function<void(const std::string&)> on_change);
  ~ProbeManager() { stop(); }

  /// Probes exactly the containers of the pod that run now. Called after each look at the runtime. `host` is the
  /// pod's address.
  void sync(const std::shared_ptr<const api::corev1::Pod>& pod, const RuntimePod& runtime, const std::string& host);
  /// For a pod that ends: only its readiness is still probed, so that it can serve while it drains.
  void stop_liveness_and_startup(const std::string& pod_uid);
  void remove_pod(const std::string& pod_uid);
  /// Also ends the probes that are under way, without a verdict.
  void stop();
  /// The body of /metrics/probes.
  std::string metrics_text();

 private:
  struct Key {
    std::string pod_uid;
    std::string container;
    ProbeKind kind;
    auto operator<=>(const Key&) const = default;
  };
  struct Probe {
    std::shared_ptr<const api::corev1::Pod> pod;  ///< Keeps the container's spec alive.
    const api::corev1::Container* container = nullptr;
    const api::corev1::Probe* spec = nullptr;
    std::string container_id;
    std::string host;
    int successes = 0;
    int failures = 0;
    bool decided = false;  ///< Failed for good: the container is to be replaced.
    uint64_t generation = 0;
    std::unique_ptr<Clock::Timer> timer;
    std::stop_source dropped;  ///< Ends the call that is under way.
  };

  struct Tally {
    std::string ns;
    std::string pod;
    std::map<std::string_view, uint64_t> results;  ///< "successful", "failed", "unknown"
    uint64_t count = 0;
    Duration time{};
  };

  void schedule(const Key& key, Probe& probe, Duration delay);
  void run(const Key& key, uint64_t generation);
  void conclude(const Key& key, uint64_t generation, const struct HandlerOutcome& outcome, Duration took);
  void drop(const Key& key);

  const std::shared_ptr<cri::Runtime> runtime_;
  const std::shared_ptr<Clock> clock_;
  TaskPool& pool_;
  client::EventRecorder* const events_;
  ProbeResults& results_;
  const std::function<void(const std::string&)> on_change_;
  std::mutex mutex_;
  std::map<Key, Probe> probes_;
  std::map<Key, Tally> tallies_;  ///< Outlast the restarts of a container.
  uint64_t last_generation_ = 0;
  bool stopped_ = false;
};

}  // namespace trireme::kubelet
