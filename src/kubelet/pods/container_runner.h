#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "kubelet/pods/node_services.h"
#include "kubelet/pods/status.h"
#include "kubelet/pods/stop_record.h"

/// Starts and stops single containers, with their hooks and events.
namespace trireme::kubelet {

struct StartRequest {
  const api::corev1::Pod& pod;
  const api::corev1::Container& container;
  uint32_t attempt = 0;
  std::string sandbox_id;
  const cri::SandboxConfig& sandbox;
  const PodVolumes& volumes;
  const ImageOutcome& image;
  std::vector<std::string> pod_ips;
  std::stop_token ending;  ///< The pod is to end: so does its postStart hook.
  const RuntimePod& runtime;
  cri::HandlerFeatures features;  ///< Of the pod's runtime.
  uint32_t round = 0;             ///< See RestartRound.
};

/// What keeps a container from running, and when to try again.
struct StartFailure {
  WaitingReason waiting;
  Duration retry_after = std::chrono::seconds(10);
};

/// A resolv.conf's settings. Where it names nobody but this machine's loopback address, those of `behind` instead, if
/// that is given and there: a pod with a network of its own reaches no such server.
cri::DnsConfig read_host_dns(const std::string& file, const std::string& behind);

/// The pod's config with its cgroup parent.
NodeContext node_context(const NodeServices& node, const api::corev1::Pod& pod);
DownwardContext downward_context(const NodeServices& node, const api::corev1::Pod& pod,
                                 const std::vector<std::string>& pod_ips);

/// What the runtime calls the pod's runtime class; empty when it has none.
Result<std::string> runtime_handler(const NodeServices& node, const api::corev1::Pod& pod);

/// Creates and starts the container, and runs its postStart hook. Nothing on success.
std::optional<StartFailure> start_container(NodeServices& node, const StartRequest& request);

/// Whether a kubelet has ended between the container's start and the end of its postStart hook.
bool is_post_start_unfinished(const NodeServices& node, const api::corev1::Pod& pod,
                              const api::corev1::Container& container, const std::string& container_id);
/// Runs the container's postStart hook, and stops the container if the hook fails. `ending` interrupts it.
std::optional<StartFailure> run_post_start(NodeServices& node, const api::corev1::Pod& pod,
                                           const api::corev1::Container& container, const std::string& container_id,
                                           const std::vector<std::string>& pod_ips, const std::stop_token& ending);

/// Runs the preStop hook, then asks the container to end within what remains of `grace`. Blocks until it has ended or
/// `stop` is requested; a later call resumes the grace period. Without `container` there is no hook and no event. After
/// a failure the container may still run.
Status kill_container(NodeServices& node, const api::corev1::Pod& pod, const api::corev1::Container* container,
                      const std::string& container_id, Seconds grace, const std::string& message,
                      const std::vector<std::string>& pod_ips, const std::stop_token& stop);

/// The two halves of `kill_container`, for a sidecar whose hook runs before its turn to be stopped.
void run_pre_stop(NodeServices& node, const api::corev1::Pod& pod, const api::corev1::Container& container,
                  const std::string& container_id, const StopRecord& record, const std::string& message,
                  const std::vector<std::string>& pod_ips, const std::stop_token& stop);
Status stop_container(NodeServices& node, const std::string& container_id, Seconds grace, const std::stop_token& stop);

/// What the pod's spec or its deletion grants its containers to end.
Seconds grace_of(const api::corev1::Pod& pod);

/// Gives up what a pod without running containers has on the node: claims, volumes, its folder, devices and ids. After
/// a failure it may be called again.
Status release_pod(NodeServices& node, const std::string& pod_uid);

/// The links by which tools find the containers' logs. Other ids are ignored.
void remove_log_links(const KubeletOptions& options, const std::vector<std::string>& container_ids);
/// Removes the logs of the pods for whose uid `is_left_over` holds, and links to logs that are gone.
void remove_leftover_logs(const KubeletOptions& options, const std::function<bool(const std::string&)>& is_left_over);

/// Where probes and hooks reach the pod.
std::string address_of(const NodeServices& node, const api::corev1::Pod& pod, const std::vector<std::string>& pod_ips);

/// The image pull secrets that exist.
std::vector<api::corev1::Secret> pull_secrets(NodeServices& node, const api::corev1::Pod& pod);

/// Stops a sandbox, and withdraws its host ports.
Status stop_sandbox(const NodeServices& node, const cri::Sandbox& sandbox);

/// "/proc/PID" of one of the pod's processes. NotFound if it has none, or no control group.
Result<std::string> process_folder_of(const NodeServices& node, const api::corev1::Pod& pod);

}  // namespace trireme::kubelet
