#include "kubelet/eviction/shutdown.h"

#include <algorithm>

#include "base/log.h"
#include "base/thread_name.h"
#include "kubelet/node/node_status.h"
#include "kubelet/spec/priority.h"
#include "kubelet/spec/stop_order.h"
#include "linux/systemd.h"

namespace trireme::kubelet {
namespace {

constexpr std::chrono::milliseconds kShutdownCheck{100};
constexpr std::chrono::seconds kLogindRetry{30};
/// systemd gives a service 90 seconds to stop.
constexpr Seconds kLongestGrace{60};
constexpr std::chrono::seconds kLongestShutdown{80};
/// After the last pod, for its status to reach the API server.
constexpr std::chrono::seconds kLastStatusWait{1};

}  // namespace

std::vector<ShutdownStage> shutdown_stages(const KubeletOptions& options) {
  std::vector<ShutdownStage> stages = options.shutdown_grace_period_by_pod_priority;
  if (options.shutdown_grace_period > Duration::zero()) {
    stages = {{0, options.shutdown_grace_period - options.shutdown_grace_period_critical_pods},
              {kCriticalPriority, options.shutdown_grace_period_critical_pods}};
  }
  std::ranges::sort(stages, {}, &ShutdownStage::priority);
  return stages;
}

void end_pods_for_shutdown(PodManager& pods, const std::vector<ShutdownStage>& stages, Clock& clock,
                           const std::stop_token& stop) {
  for (auto stage = stages.begin(); stage != stages.end(); ++stage) {
    auto ending = pods.workers();
    std::erase_if(ending, [&](const auto& worker) {
      const bool comes_later = stage + 1 != stages.end() && priority_of(*worker->pod()) >= (stage + 1)->priority;
      return comes_later || !worker->occupies();
    });
    for (const auto& worker : ending) {
      worker->fail({"Terminated", "Pod was terminated in response to imminent node shutdown.", true,
                    std::chrono::duration_cast<std::chrono::seconds>(stage->grace)});
    }
    const Duration deadline = clock.monotonic() + stage->grace;
    while (!std::ranges::all_of(ending, &PodWorker::has_ended) && clock.monotonic() < deadline) {
      if (!clock.sleep_for(kShutdownCheck, stop)) return;
    }
  }
}

void stop_containers_for_shutdown(PodManager& pods, Clock& clock) {
  log::info("The machine shuts down; stopping containers");
  pods.stop();
  const auto workers = pods.workers();
  stop_order::Stages stages;
  for (const auto& worker : workers)
    stages.add(worker->pod()->metadata.namespace_, stop_order::role_of(*worker->pod()));
  const Duration deadline = clock.monotonic() + kLongestShutdown;
  for (const bool is_last : {false, true}) {
    const Seconds grace =
        std::clamp(std::chrono::floor<Seconds>(deadline - clock.monotonic()), Seconds(0), kLongestGrace);
    std::vector<std::jthread> stops;
    for (const auto& worker : workers) {
      if (stages.is_last(worker->pod()->metadata.namespace_, stop_order::role_of(*worker->pod())) == is_last)
        stops.push_back(named_thread("shutdown", [worker, grace] { worker->stop_containers(grace); }));
    }
  }
}

void follow_shutdowns(NodeServices& node, PodManager& pods, const std::function<void()>& on_change,
                      const std::stop_token& stop) {
  const std::vector<ShutdownStage> stages = shutdown_stages(node.options);
  Duration total = kLastStatusWait;
  for (const ShutdownStage& stage : stages) total += stage.grace;
  const auto on_shutdown = [&](bool begins) {
    node.events->normal(
        node_reference(node.options.node_name), "Shutdown",
        begins ? "Shutdown manager detected shutdown event" : "Shutdown manager detected shutdown cancellation");
    pods.set_shutdown(begins);
    on_change();
    if (!begins) return;
    log::info("The machine shuts down; ending pods");
    end_pods_for_shutdown(pods, stages, *node.clock, stop);
    node.clock->sleep_for(kLastStatusWait, stop);
  };
  bool reported = false;
  do {
    const Status ended = linux::delay_shutdowns(total, on_shutdown, stop);
    if (!ended.ok() && !std::exchange(reported, true)) {
      log::warning("Pods will not be ended gracefully at a shutdown; will try again", {{"error", ended}});
    }
  } while (node.clock->sleep_for(kLogindRetry, stop));
}

}  // namespace trireme::kubelet
