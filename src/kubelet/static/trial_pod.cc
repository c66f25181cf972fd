#include "kubelet/static/trial_pod.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "api/names.h"
#include "api/value.h"
#include "base/log.h"
#include "kubelet/static/manifest.h"
#include "linux/reach.h"

namespace trireme::kubelet {
namespace {

constexpr Duration kTrialPoll = std::chrono::milliseconds(100);
/// The scheduler does not know of the trial pod, so it must not take the place of a pod that is on its way.
constexpr size_t kTrialSparePods = 5;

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

Status check_trial_pod(const api::corev1::Pod& pod) {
  const auto& containers = pod.status.container_statuses;
  if (containers.empty() || !containers.front().state.running) {
    return Status::unavailable(
        fmt::format("a test pod does not start; the events of kube-system/{} have the cause", pod.metadata.name));
  }
  if (pod.spec.host_network) return {};
  const auto address = IpAddress::parse(pod.status.pod_ip);
  if (!address) return Status::unavailable("a test pod gets no address");
  // Nothing listens in the pod, so a refusal shows that packets get there and back.
  constexpr uint16_t kDiscardPort = 9;
  const int error = linux::connect_once({}, SOCK_STREAM, *address, kDiscardPort, std::chrono::seconds(1)).error;
  if (error == 0 || error == ECONNREFUSED) return {};
  return Status::unavailable(fmt::format("a test pod cannot be reached: {}", std::strerror(error)));
}

Status skip_trial_pod(std::string_view reason) {
  log::info("No test pod can run on this node", {{"reason", reason}});
  return {};
}

}  // namespace

Status run_trial_pod(NodeServices& node, PodManager& manager, const std::string& image, bool host_network,
                     Duration deadline, const std::stop_token& stop) {
  if (node.runtime->image_status(image).status().is(Reason::kNotFound)) return skip_trial_pod("it lacks " + image);
  if (manager.count() + kTrialSparePods > static_cast<size_t>(node.options.max_pods))
    return skip_trial_pod("it is nearly full");
  TRY_ASSIGN(api::corev1::Pod parsed, trial_pod(image, host_network, node.options.node_name));
  const auto pod = std::make_shared<const api::corev1::Pod>(std::move(parsed));
  manager.on_pod(nullptr, pod);
  const auto worker = manager.find_uid(pod->metadata.uid);
  Status status = Status::timeout("the kubelet has stopped");
  while (worker && node.clock->sleep_for(kTrialPoll, stop)) {
    const api::corev1::Pod now = worker->pod_with_status();
    // A container that fails is restarted, so only the kubelet's admission or an eviction gives this phase.
    status = now.status.phase == "Failed" ? skip_trial_pod(now.status.message) : check_trial_pod(now);
    if (status.ok() || node.clock->monotonic() >= deadline) break;
  }
  manager.on_pod(pod, nullptr);
  return status;
}

}  // namespace trireme::kubelet
