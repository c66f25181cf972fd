#pragma once

#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "base/result.h"
#include "client/client.h"

/// Stops the pods of a node as its kubelet would have. It needs only the container runtime, so every command that stops
/// pods uses it; docs/node.md lists them.
namespace trireme::node {

struct PodShutdown {
  std::string endpoint;
  /// The kubelet's root folder. Empty: only containers stop, and sandboxes and mounts stay.
  std::string kubelet_folder;
  /// They give the order for the containers of another kubelet, which lack the notes of kubelet/spec/stop_order.h.
  std::vector<api::corev1::Pod> pods;
  Seconds max_grace = std::chrono::hours(24 * 365);
  /// A container is deaf if it has no preStop hook and the kernel discards its stop signal, as that of `sleep`. Unless
  /// this is set, it is killed as soon as the other containers of its pod, except sidecars, have ended.
  bool waits_for_deaf = false;
};

/// Stops the workloads, unmounts their volumes, and then stops the pods that serve the node. Each container gets its
/// preStop hook, its image's stop signal and its pod's grace period. Can be repeated. Timeout: the runtime is silent.
Status shut_down_pods(const PodShutdown& shutdown);

/// Removes every pod sandbox that the runtime has. It kills what still runs, so `shut_down_pods` comes first.
Status remove_all_pods(const std::string& endpoint);

/// Empty if the API server does not answer.
std::vector<api::corev1::Pod> pods_of_node(client::Client cluster, const std::string& node_name);

}  // namespace trireme::node
