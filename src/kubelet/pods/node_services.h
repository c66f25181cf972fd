#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "base/task_pool.h"
#include "client/event_recorder.h"
#include "client/informer.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/cri/runtime_pod.h"
#include "kubelet/images/image_manager.h"
#include "kubelet/metrics.h"
#include "kubelet/network_hooks.h"
#include "kubelet/node/usage_history.h"
#include "kubelet/options.h"
#include "kubelet/pods/status_manager.h"
#include "kubelet/pods/volume_manager.h"
#include "kubelet/probes/probe_manager.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/environment.h"
#include "kubelet/support/backoff.h"
#include "linux/cgroup.h"

namespace trireme::kubelet {

class Allocator;
class ResourceClaims;
class UserNamespaces;

/// The node's addresses, which may change while pods run. Thread-safe; copies are snapshots.
class HostAddresses {
 public:
  HostAddresses(std::vector<std::string> addresses) : addresses_(std::move(addresses)) {}  // NOLINT: implicit by intent
  HostAddresses(const HostAddresses& other) : addresses_(other.get()) {}
  HostAddresses& operator=(const HostAddresses&) = delete;

  std::vector<std::string> get() const {
    const std::lock_guard lock(mutex_);
    return addresses_;
  }
  void set(std::vector<std::string> addresses) {
    const std::lock_guard lock(mutex_);
    addresses_ = std::move(addresses);
  }

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> addresses_;
};

/// What all pod workers of a node share. Everything outlives the workers and is thread-safe.
struct NodeServices {
  const KubeletOptions& options;
  std::shared_ptr<Clock> clock;
  std::shared_ptr<cri::Runtime> runtime;
  TaskPool& pool;
  client::EventRecorder* events;
  client::Informer<api::corev1::Service>* services;  ///< Null: no service variables (tests).
  RuntimeObserver& observer;
  ImageManager& images;
  ObjectSource& objects;
  VolumeManager& volumes;
  ProbeResults& probe_results;
  ProbeManager& probes;
  StatusManager& statuses;
  Backoff& restarts;                      ///< Keyed "<uid>/<container>/<hash>".
  std::optional<linux::Cgroups> cgroups;  ///< Absent: pods get no groups of their own.
  HostAddresses host_ips;
  std::string runtime_name = "containerd";
  NodeContext node;          ///< Without a cgroup parent, which depends on the pod.
  DownwardContext downward;  ///< Without addresses of a pod.
  NetworkHooks network = {};
  client::Informer<api::corev1::Node>* own_node = nullptr;  ///< Of this node alone; null in tests.
  client::Client* client = nullptr;                         ///< For runtime classes; null: there are none.
  cri::RuntimeFeatures features = {};
  std::shared_ptr<KubeletMetrics> metrics = std::make_shared<KubeletMetrics>();
  std::shared_ptr<UsageHistory> usage_history = std::make_shared<UsageHistory>();
  /// Runs the workers of pods that are rejected or finished when the kubelet first sees them.
  TaskPool* cleanup_pool = &pool;
  // Null in tests that need none:
  client::EventBroadcaster* broadcaster = nullptr;  ///< For events with annotations.
  Allocator* allocator = nullptr;
  ResourceClaims* claims = nullptr;
  UserNamespaces* user_namespaces = nullptr;
  std::function<Status()> prepare_user_namespace = {};  ///< May be empty.
  /// The node controller has lost contact with this node, and keeps marking its pods as not ready.
  std::atomic<bool> is_unreachable = false;
};

}  // namespace trireme::kubelet
