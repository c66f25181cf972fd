#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "api/types/corev1.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/options.h"
#include "kubelet/resources/device_plugins.h"
#include "kubelet/resources/placement.h"
#include "kubelet/support/pod_files.h"

namespace trireme::kubelet {

/// Gives containers CPUs, memory and devices of their own, and remembers that across restarts of the kubelet.
/// Thread-safe.
class Allocator {
 public:
  /// The arguments outlive the allocator.
  Allocator(const KubeletOptions& options, Topology topology, DevicePlugins& plugins, cri::Runtime& runtime);

  /// Does nothing for a pod that needs none or has its share. Fails as `place_pod` does, or as a plugin did.
  Status allocate(const api::corev1::Pod& pod);
  void release(const std::string& pod_uid);
  /// Adds its cpuset and devices to a container that is about to be created.
  Status prepare(const std::string& pod_uid, cri::ContainerConfig& config) const;
  /// Moves running containers without CPUs of their own to the CPUs that are shared now.
  void update_shared_cpus();

  Placement placement(const std::string& pod_uid) const;
  /// All that containers can get.
  Resources allocatable() const;
  const DevicePlugins& plugins() const { return plugins_; }

 private:
  struct Allocation {
    Placement placement;
    std::map<std::string, cri::StringMap> answers;  ///< Of the plugins, by container and resource.
  };
  static api::Value to_record(const Allocation& allocation);
  static Allocation from_record(const api::Value& record);
  /// Called with `mutex_` held.
  IdSet shared_cpus() const;

  const KubeletOptions& options_;
  const Topology topology_;
  const IdSet reserved_cpus_;
  DevicePlugins& plugins_;
  cri::Runtime& runtime_;
  const PodFiles files_;
  std::mutex allocating_;  ///< One pod at a time. Held during calls to plugins, and taken before `mutex_`.
  mutable std::mutex mutex_;
  std::map<std::string, Allocation> allocations_;  ///< By pod uid.
  std::mutex updating_;                            ///< Guards `applied_`; taken before `mutex_`.
  std::map<std::string, std::string> applied_;     ///< Container id to the CPUs that it was last moved to.
};

}  // namespace trireme::kubelet
