#pragma once

#include <map>
#include <string>
#include <string_view>

/// How the kubelet marks what it creates in the runtime, so that it finds everything again after its own restart.
/// The names are upstream's: tools such as crictl read them.
namespace trireme::kubelet::labels {

inline constexpr std::string_view kPodName = "io.kubernetes.pod.name";
inline constexpr std::string_view kPodNamespace = "io.kubernetes.pod.namespace";
inline constexpr std::string_view kPodUid = "io.kubernetes.pod.uid";
inline constexpr std::string_view kContainerName = "io.kubernetes.container.name";

inline constexpr std::string_view kHash = "io.kubernetes.container.hash";
inline constexpr std::string_view kRestartCount = "io.kubernetes.container.restartCount";
/// How often all containers of the pod had been restarted when this one was created; absent before the first time.
inline constexpr std::string_view kRestartRound = "trireme.io/restart-round";
inline constexpr std::string_view kTerminationMessagePath = "io.kubernetes.container.terminationMessagePath";
inline constexpr std::string_view kTerminationMessagePolicy = "io.kubernetes.container.terminationMessagePolicy";
inline constexpr std::string_view kPodTerminationGrace = "io.kubernetes.pod.terminationGracePeriod";
inline constexpr std::string_view kContainerPorts = "io.kubernetes.container.ports";
inline constexpr std::string_view kPreStopHandler = "io.kubernetes.container.preStopHandler";
/// Trireme's own: the ids of the images that a container mounts, each followed by a comma.
inline constexpr std::string_view kMountedImages = "io.trireme.container.mountedImages";

/// The API refuses names with two slashes, so no user can give a pod one of the next two.
/// On a sandbox whose host ports the node serves: "PROTOCOL HOST_PORT CONTAINER_PORT [HOST_IP]", with commas between.
inline constexpr std::string_view kHostPorts = "trireme.io/sandbox/host-ports";
/// On the pod of a trial.
inline constexpr std::string_view kTestPod = "trireme.io/pod/test";

/// On pods: where a pod came from, and a static pod's twin in the API.
inline constexpr std::string_view kConfigSource = "kubernetes.io/config.source";
inline constexpr std::string_view kConfigHash = "kubernetes.io/config.hash";
inline constexpr std::string_view kConfigSeen = "kubernetes.io/config.seen";

/// Empty when there is no such label or annotation.
inline std::string value(const std::map<std::string, std::string>& entries, std::string_view name) {
  const auto entry = entries.find(std::string(name));
  return entry == entries.end() ? std::string() : entry->second;
}

}  // namespace trireme::kubelet::labels
