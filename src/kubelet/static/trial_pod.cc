#include "kubelet/static/trial_pod.h"

#include <fcntl.h>
#include <fmt/format.h>

#include "api/names.h"
#include "api/value.h"
#include "base/descriptor.h"
#include "base/duration.h"
#include "kubelet/cri/labels.h"
#include "kubelet/static/manifest.h"

namespace trireme::kubelet {
namespace {

constexpr Duration kTrialPoll = std::chrono::milliseconds(20);
/// The scheduler does not know of the trial pod, so it must not take the place of a pod that is on its way.
constexpr size_t kTrialSparePods = 5;
/// The kubelet retries a failed start several times within this time.
constexpr Duration kTrialFailureTimeout = std::chrono::seconds(4);

Result<api::corev1::Pod> trial_pod(const std::string& image, bool host_network, const std::string& node_name) {
  using Map = api::Value::Map;
  const Map container{{"name", "pause"}, {"image", image}, {"imagePullPolicy", "Never"}};
  const Map manifest{{"apiVersion", "v1"},
                     {"kind", "Pod"},
                     {"metadata", Map{{"name", "trireme-trial"}, {"namespace", "kube-system"}}},
                     {"spec", Map{{"hostNetwork", host_network},
                                  {"terminationGracePeriodSeconds", int64_t{1}},
                                  {"containers", api::Value::Array{api::Value(container)}}}}};
  // The name of the file determines the uid, which must differ from that of an earlier trial that is still ending.
  return parse_static_pod(api::to_json(manifest), std::to_string(api::system_random()), node_name);
}

/// Why the runtime has refused the pod's sandbox or its container, or how that has ended. Empty if it has not.
std::string start_failure(const PodWorker& worker, const api::corev1::Pod& pod) {
  if (const Status sandbox = worker.sandbox_outcome(); !sandbox.ok()) return sandbox.message();
  for (const api::corev1::ContainerStatus& container : pod.status.container_statuses) {
    for (const api::corev1::ContainerState* state : {&container.state, &container.last_state}) {
      if (const auto& ended = state->terminated)
        return ended->message.empty() ? fmt::format("its container ends with code {}", ended->exit_code)
                                      : ended->message;
    }
    if (container.state.waiting) return container.state.waiting->message;
  }
  return {};
}

Status skip_trial_pod(std::string_view reason) {
  return {Reason::kConflict, fmt::format("no test pod can run on this node: {}", reason)};
}

Status await_trial_pod(NodeServices& node, const PodWorker& worker, const PodTrial& trial, Duration deadline,
                       const std::stop_token& stop) {
  std::string failure;
  while (node.clock->monotonic() < deadline && node.clock->sleep_for(kTrialPoll, stop)) {
    const api::corev1::Pod pod = worker.pod_with_status();
    // A container that fails is restarted, so only the kubelet's admission or an eviction gives this phase.
    if (pod.status.phase == "Failed") return skip_trial_pod(pod.status.message);
    if (!pod.status.container_statuses.empty() && pod.status.container_statuses.front().state.running) return {};
    if (std::string now = start_failure(worker, pod); failure.empty() && !now.empty()) {
      failure = std::move(now);
      deadline = std::min(deadline, node.clock->monotonic() + kTrialFailureTimeout);
    }
  }
  if (failure.empty()) {
    failure =
        fmt::format("timed out after {} without an error from the container runtime. See the events of kube-system/{}",
                    format_duration(trial.timeout), worker.pod()->metadata.name);
  }
  return Status::unavailable("a test pod does not start: " + failure);
}

Status use_trial_pod(const NodeServices& node, const api::corev1::Pod& pod, const PodTrial& trial) {
  if (trial.host_network) return {};
  const auto address = IpAddress::parse(pod.status.pod_ip);
  if (!address) return Status::unavailable("a test pod gets no address");
  if (!node.cgroups) return trial.use_network(*address, -1);
  TRY_ASSIGN(const std::string process, process_folder_of(node, pod));
  const Descriptor net_namespace(::open((process + "/ns/net").c_str(), O_RDONLY | O_CLOEXEC));
  return trial.use_network(*address, net_namespace.get());
}

}  // namespace

Status run_trial_pod(NodeServices& node, PodManager& manager, const PodTrial& trial, Duration deadline,
                     const std::stop_token& stop) {
  if (node.runtime->image_status(trial.image).status().is(Reason::kNotFound))
    return skip_trial_pod("it lacks " + trial.image);
  if (manager.count() + kTrialSparePods > static_cast<size_t>(node.options.max_pods))
    return skip_trial_pod("it is nearly full");
  TRY_ASSIGN(api::corev1::Pod parsed, trial_pod(trial.image, trial.host_network, node.options.node_name));
  parsed.metadata.annotations[std::string(labels::kTestPod)] = "true";
  const auto pod = std::make_shared<const api::corev1::Pod>(std::move(parsed));
  manager.on_pod(nullptr, pod);
  const auto worker = manager.find_uid(pod->metadata.uid);
  Status status =
      worker ? await_trial_pod(node, *worker, trial, deadline, stop) : skip_trial_pod("the kubelet has stopped");
  if (status.ok()) status = use_trial_pod(node, worker->pod_with_status(), trial);
  manager.on_pod(pod, nullptr);
  return status;
}

}  // namespace trireme::kubelet
