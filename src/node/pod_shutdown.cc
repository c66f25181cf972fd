#include "node/pod_shutdown.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <future>
#include <map>
#include <set>
#include <thread>

#include "api/codec.h"
#include "api/value.h"
#include "base/base64.h"
#include "base/log.h"
#include "base/wait_until.h"
#include "kubelet/cri/labels.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/images/image_folder.h"
#include "kubelet/probes/handlers.h"
#include "kubelet/spec/stop_order.h"
#include "linux/mounts.h"
#include "linux/service_manager.h"
#include "linux/stop_processes.h"

namespace trireme::node {
namespace {

namespace cri = kubelet::cri;
namespace labels = kubelet::labels;
namespace stop_order = kubelet::stop_order;
using api::corev1::Pod;

constexpr Seconds kDefaultGrace{30};
constexpr Seconds kRuntimeStartTimeout{60};
constexpr Seconds kRuntimeMargin{120};  // For the runtime's calls after the grace periods.
constexpr Seconds kMinimumGrace{2};     // Even after a preStop hook has taken all.

/// containerd loses its connection to the shim if a container ends by itself during the call, and only its newest
/// releases then repeat the stop themselves (containerd/containerd#12399).
Status repeat_if_shim_closed(const std::function<Status()>& stop) {
  constexpr int kMaxAttempts = 4;
  for (int attempt = 1;; ++attempt) {
    Status status = stop();
    if (status.ok() || attempt == kMaxAttempts || !status.message().contains("ttrpc: closed")) return status;
    std::this_thread::sleep_for(std::chrono::milliseconds(250) * attempt);
  }
}

/// A containerd that has just started accepts calls before it has found its containers.
Result<std::vector<cri::Sandbox>> await_sandboxes(cri::Runtime& runtime) {
  Result<std::vector<cri::Sandbox>> listed = std::vector<cri::Sandbox>();
  wait_until([&] { return (listed = runtime.list_sandboxes({})).ok(); }, kRuntimeStartTimeout);
  return listed;
}

int64_t noted_number(const cri::Container& container, std::string_view annotation, int64_t otherwise) {
  const std::string noted = labels::value(container.annotations, annotation);
  std::from_chars(noted.data(), noted.data() + noted.size(), otherwise);
  return otherwise;
}

/// Upstream's kubelet, too, notes the hook and the grace period on the container.
Seconds grace_of(const cri::Container& container, const PodShutdown& shutdown) {
  return std::min(Seconds(noted_number(container, labels::kPodTerminationGrace, kDefaultGrace.count())),
                  shutdown.max_grace);
}

/// An HTTP hook may name its port.
api::corev1::Container with_noted_ports(const cri::Container& container) {
  const std::string ports = labels::value(container.annotations, labels::kContainerPorts);
  return api::decode_json<api::corev1::Container>(fmt::format(R"({{"ports":{}}})", ports)).value_or({});
}

/// False if that is unknown. CRI does not report the signal, so this reads containerd's own record.
bool is_stopped_by_sigterm(const std::string& endpoint, const std::string& id) {
  const auto info = api::parse_value(kubelet::run_ctr(endpoint, "containers", {"info", id}).value_or(""));
  if (!info.ok()) return false;
  const auto record = api::parse_value(
      base64_decode(info->text_at({"Extensions", "io.cri-containerd.container.metadata", "value"})).value_or(""));
  const api::Value* signal = record.ok() ? record->at_path({"Metadata", "StopSignal"}) : nullptr;
  return signal != nullptr && (signal->string_or_empty().empty() || signal->string_or_empty() == "SIGTERM");
}

/// Calls `work` for all items at the same time, and returns the first failure.
template <typename Items, typename Work>
Status for_all_at_once(const Items& items, const Work& work) {
  std::vector<std::future<Status>> outcomes;
  outcomes.reserve(items.size());
  for (const auto& item : items) outcomes.push_back(std::async(std::launch::async, [&] { return work(item); }));
  for (std::future<Status>& outcome : outcomes) TRY(outcome.get());
  return {};
}

struct RunningPod {
  cri::Sandbox sandbox;
  std::string role;
  std::vector<cri::Container> containers;
};

Result<RunningPod> read_running_pod(cri::Runtime& runtime, const cri::Sandbox& sandbox, const std::vector<Pod>& pods) {
  const auto pod = std::ranges::find_if(pods, [&](const Pod& each) {
    return each.metadata.namespace_ == sandbox.metadata.ns && each.metadata.name == sandbox.metadata.name;
  });
  RunningPod running{sandbox};
  TRY_ASSIGN(running.containers, runtime.list_containers({.sandbox_id = sandbox.id}));
  for (cri::Container& container : running.containers) {
    if (running.role.empty()) running.role = labels::value(container.annotations, stop_order::kRoleAnnotation);
    if (pod != pods.end())
      container.annotations[stop_order::kTurnAnnotation] = fmt::to_string(stop_order::turn_of(*pod, container.name));
  }
  if (pod != pods.end()) running.role = stop_order::role_of(*pod);
  std::erase_if(running.containers,
                [](const cri::Container& each) { return each.state != cri::ContainerState::kRunning; });
  return running;
}

class PodStopper {
 public:
  PodStopper(cri::Runtime& runtime, const PodShutdown& shutdown, const RunningPod& running,
             const linux::FirstProcesses& processes)
      : runtime_(runtime), shutdown_(shutdown), running_(running), processes_(processes) {}

  /// All hooks begin at once. Sidecars get their signal after the other containers have ended, the last one first.
  Status run() {
    std::map<int64_t, std::vector<cri::Container>> later;
    std::vector<cri::Container> notified;
    for (const cri::Container& container : running_.containers) {
      if (is_deaf(container)) deaf_.insert(container.id);
      if (!deaf_.contains(container.id)) notified.push_back(container);
      if (deaf_.contains(container.id) || turn_of(container) > 0) later[turn_of(container)].push_back(container);
    }
    began_ = real_clock()->monotonic();
    TRY(for_all_at_once(notified, [&](const cri::Container& container) {
      run_pre_stop(container);
      return turn_of(container) > 0 ? Status() : stop(container);
    }));
    for (const auto& [turn, containers] : later)
      TRY(for_all_at_once(containers, [this](const cri::Container& container) { return stop(container); }));
    return {};
  }

 private:
  static int64_t turn_of(const cri::Container& container) {
    return noted_number(container, stop_order::kTurnAnnotation, 0);
  }

  bool is_deaf(const cri::Container& container) const {
    return !shutdown_.waits_for_deaf && labels::value(container.annotations, labels::kPreStopHandler).empty() &&
           processes_.discards_sigterm(container.id) && is_stopped_by_sigterm(shutdown_.endpoint, container.id);
  }

  Seconds grace_left(const cri::Container& container) const {
    return grace_of(container, shutdown_) - std::chrono::floor<Seconds>(real_clock()->monotonic() - began_);
  }

  Status stop(const cri::Container& container) {
    const Status stopped = repeat_if_shim_closed([&] {
      // A container that was just starting may have installed its handler since.
      const bool is_still_deaf = deaf_.contains(container.id) && processes_.discards_sigterm(container.id);
      return runtime_.stop_container(container.id,
                                     is_still_deaf ? Seconds(0) : std::max(grace_left(container), kMinimumGrace));
    });
    return stopped.is(Reason::kNotFound) ? Status() : stopped.with_context(title());
  }

  void run_pre_stop(const cri::Container& container) {
    const auto hook =
        api::decode_json<api::corev1::LifecycleHandler>(labels::value(container.annotations, labels::kPreStopHandler));
    const Seconds limit = grace_left(container);
    if (!hook.ok() || limit <= Seconds(0)) return;
    const std::vector<std::string> addresses = runtime_.sandbox_status(running_.sandbox.id).value_or({}).ips;
    const kubelet::HandlerOutcome outcome =
        kubelet::run_hook(runtime_, *real_clock(), *hook, with_noted_ports(container), container.id,
                          addresses.empty() ? "127.0.0.1" : addresses.front(), limit, {});
    if (!outcome.success) log::print(fmt::format("Warning: the preStop hook of {} has failed\n", title()));
  }

  std::string title() const {
    return fmt::format("pod {}/{}", running_.sandbox.metadata.ns, running_.sandbox.metadata.name);
  }

  cri::Runtime& runtime_;
  const PodShutdown& shutdown_;
  const RunningPod& running_;
  const linux::FirstProcesses& processes_;
  std::set<std::string> deaf_;  ///< The ids of containers.
  Duration began_{};
};

/// systemd would kill a service whose stop takes longer than its TimeoutStopSec.
void extend_service_timeout(const std::vector<RunningPod>& stage, const PodShutdown& shutdown) {
  Seconds longest{0};
  for (const RunningPod& running : stage) {
    for (const cri::Container& container : running.containers)
      longest = std::max(longest, grace_of(container, shutdown));
  }
  const std::chrono::microseconds needed = longest + kRuntimeMargin;
  linux::notify_service_manager(fmt::format("EXTEND_TIMEOUT_USEC={}", needed.count()));
}

Status stop_stage(cri::Runtime& runtime, const std::vector<RunningPod>& stage, const PodShutdown& shutdown) {
  if (stage.empty()) return {};
  extend_service_timeout(stage, shutdown);
  const linux::FirstProcesses processes;
  return for_all_at_once(stage, [&](const RunningPod& running) -> Status {
    TRY(PodStopper(runtime, shutdown, running, processes).run());
    if (shutdown.kubelet_folder.empty()) return {};
    // The network plugin releases the address. If it fails, the next kubelet removes the sandbox.
    static_cast<void>(runtime.stop_sandbox(running.sandbox.id));
    const std::string& uid = running.sandbox.metadata.uid;
    return uid.empty() ? Status() : linux::unmount_under(fmt::format("{}/pods/{}", shutdown.kubelet_folder, uid));
  });
}

}  // namespace

std::vector<Pod> pods_of_node(client::Client cluster, const std::string& node_name) {
  return cluster.list<Pod, api::corev1::PodList>("", {.field_selector = "spec.nodeName=" + node_name})
      .value_or({})
      .items;
}

Status shut_down_pods(const PodShutdown& shutdown) {
  const auto runtime = cri::grpc_runtime(shutdown.endpoint);
  TRY_ASSIGN(const std::vector<cri::Sandbox> sandboxes, await_sandboxes(*runtime));
  std::vector<RunningPod> all;
  stop_order::Stages stages;
  for (const cri::Sandbox& sandbox : sandboxes) {
    TRY_ASSIGN(RunningPod running, read_running_pod(*runtime, sandbox, shutdown.pods));
    stages.add(sandbox.metadata.ns, running.role);
    all.push_back(std::move(running));
  }
  std::vector<RunningPod> workloads;
  std::vector<RunningPod> last;
  for (const RunningPod& each : all)
    (stages.is_last(each.sandbox.metadata.ns, each.role) ? last : workloads).push_back(each);
  TRY(stop_stage(*runtime, workloads, shutdown));
  // CSI drivers stage their devices there, and a file system is flushed when its last mount goes.
  if (!shutdown.kubelet_folder.empty()) TRY(linux::unmount_under(shutdown.kubelet_folder + "/plugins"));
  return stop_stage(*runtime, last, shutdown);
}

Status remove_all_pods(const std::string& endpoint) {
  const auto runtime = cri::grpc_runtime(endpoint);
  TRY_ASSIGN(const std::vector<cri::Sandbox> sandboxes, await_sandboxes(*runtime));
  Status first;
  for (const cri::Sandbox& sandbox : sandboxes) {
    Status status = repeat_if_shim_closed([&] { return runtime->stop_sandbox(sandbox.id); });
    if (status.ok()) status = runtime->remove_sandbox(sandbox.id);
    if (!status.ok() && first.ok()) first = status.with_context("pod sandbox " + sandbox.id);
  }
  return first;
}

}  // namespace trireme::node
