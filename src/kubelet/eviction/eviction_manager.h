#pragma once

#include <functional>
#include <memory>

#include "kubelet/eviction/ranking.h"
#include "kubelet/images/image_gc.h"
#include "kubelet/node/thresholds.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// Keeps the node from running out of memory, disk space, inodes and process ids: removes unused images, then evicts
/// one pod at a time. Used by one thread.
class EvictionManager {
 public:
  /// `on_pressure` is called when `pods.pressure()` has changed.
  EvictionManager(NodeServices& node, PodManager& pods, ImageCollector& images, std::function<void()> on_pressure)
      : node_(node), pods_(pods), images_(images), on_pressure_(std::move(on_pressure)), tracker_(node.options) {}

  /// Returns whether a pod is being evicted, so that the next check is to come soon.
  bool check();

 private:
  Observations observe();
  /// Fails if the runtime does not answer. It could then not stop a victim either.
  Result<Consumer> consumption(std::shared_ptr<const api::corev1::Pod> pod, std::string_view resource);
  /// Whether an ended pod still had containers, which are now being removed.
  bool discard_finished_pods();
  void evict(const Breach& breach);

  NodeServices& node_;
  PodManager& pods_;
  ImageCollector& images_;
  const std::function<void()> on_pressure_;
  PressureTracker tracker_;
  std::string image_folder_;           ///< Where the runtime keeps images; empty until ImageFsInfo has answered.
  std::shared_ptr<PodWorker> victim_;  ///< Until it has ended, the node does not know whether that was enough.
  Duration victim_deadline_{};
};

}  // namespace trireme::kubelet
