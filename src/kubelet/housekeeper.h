#pragma once

#include <functional>
#include <thread>

#include "kubelet/csi/csi_volumes.h"
#include "kubelet/eviction/eviction_manager.h"
#include "kubelet/images/image_gc.h"
#include "kubelet/pods/pod_manager.h"

namespace trireme::kubelet {

/// The kubelet's periodic work, on one thread: every ten seconds eviction, log rotation, disk limits, CPU weights,
/// volumes that are still staged and the limits of CSI drivers; every minute what former pods have left; every five
/// minutes unused images.
class Housekeeper {
 public:
  /// Checks for pressure once before it returns, so that pods are admitted by what holds. The arguments outlive it.
  Housekeeper(NodeServices& node, PodManager& pods, CsiVolumes& csi_volumes, CsiDriverRegistry& csi_drivers,
              std::function<void()> on_pressure);

 private:
  void run(const std::stop_token& stop);
  void record_usage();
  void share_burstable_cpu();

  NodeServices& node_;
  PodManager& pods_;
  CsiVolumes& csi_volumes_;
  CsiDriverRegistry& csi_drivers_;
  TaskChain driver_calls_{node_.pool};  ///< A driver may take minutes to answer, and eviction must not wait for it.
  TaskChain leftover_removals_{node_.pool};  ///< A removal may wait for a driver or a hung mount.
  ImageCollector images_;
  EvictionManager evictions_;
  uint64_t burstable_shares_ = 0;
  std::jthread thread_;
};

}  // namespace trireme::kubelet
