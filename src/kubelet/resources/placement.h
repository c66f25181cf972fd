#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/result.h"
#include "kubelet/node/topology.h"
#include "kubelet/options.h"

/// The CPU, memory, device and topology managers' decisions, as pure functions.
/// https://kubernetes.io/docs/concepts/policy/node-resource-managers/
namespace trireme::kubelet {

/// The devices of one resource: id to NUMA nodes, which are empty when the plugin does not tell.
using DeviceSet = std::map<std::string, IdSet>;

/// CPUs, memory and devices: all of a machine, the free ones, or those of one container.
struct Resources {
  IdSet cpus;
  std::map<int, MemoryAmounts> memory;       ///< By NUMA node.
  std::map<std::string, DeviceSet> devices;  ///< By resource name.

  bool empty() const { return cpus.empty() && memory.empty() && devices.empty(); }
  void subtract(const Resources& taken);
};

/// What the containers of a pod have for themselves, by name. An init container shares with the containers after it.
using Placement = std::map<std::string, Resources>;

/// Asks a plugin which `count` of the `available` devices it prefers, including the `required` ones. Empty: any.
using DevicePreference =
    std::function<std::vector<std::string>(const std::string& resource, const std::vector<std::string>& available,
                                           const std::vector<std::string>& required, size_t count)>;

struct PlacementInputs {
  const KubeletOptions& options;
  const Topology& topology;
  Resources all;  ///< Only the extended resources in `all.devices` are placed.
  Resources free;
  DevicePreference prefer = {};
};

/// Whether any container of the pod needs CPUs or memory of its own under the node's policies.
bool needs_exclusive_resources(const api::corev1::Pod& pod, const KubeletOptions& options);
/// Whether a resize from `allocated` to `desired` changes a resource that one of these policies assigns.
bool resizes_exclusive_resources(const api::corev1::Pod& desired, const api::corev1::Pod& allocated,
                                 const KubeletOptions& options);

/// Chooses what each container gets, from as few NUMA nodes as possible. ServiceUnavailable when too little is free.
/// Forbidden when a policy rejects the pod; `details().name` is then the pod's reason ("TopologyAffinityError").
Result<Placement> place_pod(const api::corev1::Pod& pod, const PlacementInputs& inputs);

/// `count` of the `free` CPUs: whole cores first, then threads of cores that are partly taken already.
IdSet take_cpus(const Topology& topology, const IdSet& free, size_t count);

}  // namespace trireme::kubelet
