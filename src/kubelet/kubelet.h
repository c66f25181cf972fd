#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "base/result.h"
#include "client/client.h"
#include "client/informer.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/network_hooks.h"
#include "kubelet/options.h"
#include "kubelet/trial.h"

namespace trireme::kubelet {

struct KubeletDependencies {
  std::shared_ptr<client::RawClient> client;
  std::shared_ptr<Clock> clock;
  /// The container runtime; null: the one at `container_runtime_endpoint`.
  std::shared_ptr<cri::Runtime> runtime;
  NetworkHooks network = {};
  /// Called before a pod with a user namespace starts; may be empty.
  std::function<Status()> prepare_user_namespace = {};
  const metrics::Source* more_metrics = nullptr;  ///< For /metrics. Outlives the kubelet; may be null.
  /// A started informer of all Services that outlives the kubelet. Null: the kubelet watches them itself.
  client::Informer<api::corev1::Service>* services = nullptr;
  /// For compressed archives of images; may be null.
  Status (*decompress)(const std::string& from, const std::string& to) = nullptr;
};

/// The node's agent: registers the node, runs the pods that are bound to it and reports on them.
///
/// It takes over what an earlier kubelet started, and leaves everything running when it stops.
class Kubelet {
 public:
  /// Returns once the threads run; the node becomes Ready when its runtime and network are. Fails on bad options,
  /// unusable directories, or a port that is taken.
  static Result<std::unique_ptr<Kubelet>> start(KubeletOptions options, KubeletDependencies dependencies);
  /// Stops; pods run on.
  virtual ~Kubelet() = default;

  virtual const std::string& node_name() const = 0;
  /// The HTTPS server's port; 0 when it is off.
  virtual uint16_t port() const = 0;
  /// The node's addresses have changed: its status tells at once, pods with their next report. Thread-safe.
  virtual void set_addresses(std::vector<std::string> addresses) = 0;
  /// For a shutdown of the machine: stops all containers, with their hooks and at most a minute of their grace periods.
  /// The pods stay as they are in the API and restart after the boot. The kubelet starts nothing afterwards.
  virtual void stop_containers() = 0;
  /// The kubelet starts no container afterwards, so that the caller can stop them.
  virtual void stop_pod_workers() = 0;
  /// Whether a pod of this node that has not ended has the address. A pod in the host's network must also declare the
  /// TCP port. Thread-safe.
  virtual bool has_pod_at(const std::string& address, uint16_t port) const = 0;
  /// Pods known to the node that are not gone yet.
  virtual size_t pod_count() const = 0;
  /// Fails while the runtime has not answered the kubelet for longer than a restart takes. Makes no call. Thread-safe.
  virtual Status check_runtime_answers() const = 0;
  /// Fails while the node evicts and rejects pods for lack of memory, disk space or process ids. Thread-safe.
  virtual Status check_pressure() const = 0;
  /// Fails once the node has not been Ready, or the API server has refused its heartbeats, for 15 seconds. An API
  /// server that is unavailable does not count. Makes no call. Thread-safe.
  virtual Status check_ready() const = 0;
  /// Waits until this kubelet has itself renewed the node's lease, and runs the trial's pod. Conflict if no pod has
  /// room here. Must have returned before the kubelet is destroyed.
  virtual Status try_pod(const PodTrial& trial, const std::stop_token& stop) = 0;
  /// Whether the runtime has refused no present pod its sandbox, and has started a container since this kubelet's
  /// start or still runs one. Makes no call. Thread-safe.
  virtual bool shows_that_pods_start() const = 0;
};

/// Lets this process outlive its pods when the machine runs out of memory.
void protect_from_oom_killer(const KubeletOptions& options);

}  // namespace trireme::kubelet
