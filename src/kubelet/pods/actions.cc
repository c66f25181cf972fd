#include "kubelet/pods/actions.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/pod_resources.h"
#include "api/restart_rules.h"
#include "kubelet/cri/labels.h"
#include "kubelet/pods/init_progress.h"
#include "kubelet/pods/restart_round.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/environment.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::Pod;

/// Whether the sandbox can go on serving the pod.
bool sandbox_usable(const Pod& pod, const cri::SandboxStatus* sandbox) {
  if (sandbox == nullptr || sandbox->state != cri::SandboxState::kReady) return false;
  bool host = sandbox->network == cri::NamespaceMode::kNode;
  if (host != host_network(pod)) return false;
  return host || !sandbox->ips.empty();
}

/// The exit code of a container's newest run; none if it runs or has never run. The pod's status answers for a
/// container that the runtime has lost, so that a job does not run twice after the runtime's state was wiped.
/// A container in an unknown state, or in a lost sandbox, is about to be killed.
std::optional<int32_t> last_exit_code(const Pod& pod, const RuntimePod& runtime, const std::string& name) {
  const cri::ContainerStatus* latest = runtime.latest(name);
  if (latest != nullptr && latest->state != cri::ContainerState::kCreated) {
    if (latest->state == cri::ContainerState::kExited) return latest->exit_code;
    const bool continues =
        latest->state == cri::ContainerState::kRunning && sandbox_usable(pod, runtime.newest_sandbox());
    return continues ? std::nullopt : std::optional(kKilledExitCode);
  }
  const auto* reported = api::find_container_status(pod.status, name);
  if (reported == nullptr) return std::nullopt;
  // A created container has run only if it was reported so: the runtime's record of its start may be lost.
  if (latest != nullptr && (reported->state.waiting || !reported->container_id.ends_with("/" + latest->id)))
    return std::nullopt;
  if (reported->state.running) return kKilledExitCode;
  const auto& ended = reported->state.terminated ? reported->state.terminated : reported->last_state.terminated;
  return ended ? std::optional(ended->exit_code) : std::nullopt;
}

std::optional<int64_t> probe_grace(const Box<api::corev1::Probe>& probe) {
  return probe ? probe->termination_grace_period_seconds : std::nullopt;
}

bool definition_changed(const Container& container, const cri::ContainerStatus& status) {
  const auto hash = status.annotations.find(std::string(labels::kHash));
  return hash != status.annotations.end() && hash->second != container_hash(container);
}

/// Why a running container must be replaced; nothing when it may go on.
std::optional<PodActions::Kill> replacement(const Container& container, const cri::ContainerStatus& status,
                                            const ProbeResults& probes) {
  if (definition_changed(container, status)) {
    return PodActions::Kill{status.id, container.name, fmt::format("Container {} definition changed", container.name),
                            std::nullopt};
  }
  // Absent until the probe has decided; false once its failures reached the threshold.
  if (probes.get(status.id, ProbeKind::kStartup) == false) {
    return PodActions::Kill{status.id, container.name, fmt::format("Container {} failed startup probe", container.name),
                            probe_grace(container.startup_probe)};
  }
  if (probes.get(status.id, ProbeKind::kLiveness) == false) {
    return PodActions::Kill{status.id, container.name,
                            fmt::format("Container {} failed liveness probe", container.name),
                            probe_grace(container.liveness_probe)};
  }
  return std::nullopt;
}

/// Handles one container that shall run: kills it, starts it or leaves it. Returns whether it runs or will run.
bool reconcile(const Pod& pod, const Container& container, bool init, const RuntimePod& runtime,
               const RestartRound& round, const std::string& sandbox_id, const ProbeResults& probes,
               PodActions& actions) {
  const cri::ContainerStatus* status = runtime.latest(container.name);
  if (round.is_outdated(status)) {
    actions.start.push_back(&container);
    return true;
  }
  if (status == nullptr || status->sandbox_id != sandbox_id) {
    // What an init container did for an earlier sandbox is done again for a new one.
    const std::optional<int32_t> exit_code = last_exit_code(pod, runtime, container.name);
    if (exit_code && !(init && *exit_code == 0) && !should_restart(pod, container, init, *exit_code)) return false;
    actions.start.push_back(&container);
    return true;
  }
  switch (status->state) {
    case cri::ContainerState::kRunning: {
      auto kill = replacement(container, *status, probes);
      if (!kill) return true;
      actions.kill.push_back(std::move(*kill));
      // A new image is started whatever the policy is. Tekton ends its sidecars that way.
      if (api::restart_policy_of(container, pod.spec.restart_policy) == "Never" &&
          !definition_changed(container, *status))
        return true;
      actions.kill.back().message += ", will be restarted";
      actions.start.push_back(&container);
      return true;
    }
    case cri::ContainerState::kExited:
      if (!should_restart(pod, container, init, status->exit_code)) return false;
      actions.start.push_back(&container);
      return true;
    case cri::ContainerState::kCreated:  // a start that failed, or was cut off by the kubelet's end
    case cri::ContainerState::kUnknown:
      if (const auto exit_code = last_exit_code(pod, runtime, container.name);
          exit_code && !should_restart(pod, container, init, *exit_code)) {
        if (status->state == cri::ContainerState::kUnknown)
          actions.kill.push_back({status->id, container.name, "Stopping container " + container.name, std::nullopt});
        return false;
      }
      actions.kill.push_back(
          {status->id, container.name,
           fmt::format("Container {} is in an unknown state, try killing it before restart", container.name),
           std::nullopt, /*without_hook=*/status->state == cri::ContainerState::kCreated});
      actions.start.push_back(&container);
      return true;
  }
  return true;
}

/// They need not wait for init containers, and run once. One that the API knows to have run is not started again where
/// the runtime has lost it: the API would refuse its new status.
void start_ephemeral(const Pod& pod, const RuntimePod& runtime, PodActions& actions) {
  for (const auto& ephemeral : pod.spec.ephemeral_containers) {
    const std::string& name = ephemeral.ephemeral_container_common.name;
    const bool ran = std::ranges::any_of(pod.status.ephemeral_container_statuses, [&](const auto& status) {
      return status.name == name && !status.container_id.empty();
    });
    if (ran || runtime.latest(name) != nullptr) continue;
    actions.ephemeral.push_back(std::make_unique<const Container>(as_container(ephemeral)));
    actions.start.push_back(actions.ephemeral.back().get());
  }
}

/// Walks the init containers in order. Returns whether regular containers may run.
bool walk_init_containers(const Pod& pod, const RuntimePod& runtime, const RestartRound& round,
                          const std::string& sandbox_id, const ProbeResults& probes, PodActions& actions) {
  const size_t progress = sandbox_id.empty() ? 0 : init_progress(pod, runtime);
  const bool initialized = progress > pod.spec.init_containers.size();
  size_t position = 0;
  for (const Container& container : pod.spec.init_containers) {
    const bool had_its_turn = position++ < progress;
    const cri::ContainerStatus* status = runtime.latest(container.name);
    const bool outdated = round.is_outdated(status);
    if (is_restartable_init(container)) {
      const bool current = status != nullptr && status->sandbox_id == sandbox_id && !outdated;
      reconcile(pod, container, true, runtime, round, sandbox_id, probes, actions);
      if (initialized) continue;
      if (!current || status->state != cri::ContainerState::kRunning) return false;
      if (container.startup_probe && probes.get(status->id, ProbeKind::kStartup) != true) return false;
      continue;
    }
    if (had_its_turn) continue;
    const int32_t exit_code = outdated ? 0 : last_exit_code(pod, runtime, container.name).value_or(0);
    if (exit_code != 0 && !should_restart(pod, container, true, exit_code)) {
      actions.finished = true;
      return false;
    }
    reconcile(pod, container, true, runtime, round, sandbox_id, probes, actions);
    return false;
  }
  return true;
}

}  // namespace

bool should_restart(const Pod& pod, const Container& container, bool init, int32_t exit_code) {
  if (init && !is_restartable_init(container) && exit_code == 0) return false;
  return api::after_exit(container, pod.spec.restart_policy, exit_code) != api::AfterExit::kNothing;
}

PodActions compute_actions(const Pod& pod, const RuntimePod& runtime, const ProbeResults& probes) {
  PodActions actions;
  const RestartRound round(pod, runtime);
  actions.round = round.number();
  const cri::SandboxStatus* sandbox = runtime.newest_sandbox();
  bool usable = sandbox_usable(pod, sandbox);
  if (usable) {
    actions.sandbox_id = sandbox->id;
    for (const cri::ContainerStatus* each : round.still_running()) {
      actions.kill.push_back(
          {each->id, each->name, "A restart rule restarts all containers of the pod", 0, /*without_hook=*/true});
    }
    if (!actions.kill.empty()) return actions;
    start_ephemeral(pod, runtime, actions);
  } else {
    // A sandbox whose network failed has no time of creation by which the newest could be told; its name stays taken.
    for (const cri::SandboxStatus& each : runtime.sandboxes) {
      actions.sandbox_attempt = std::max(actions.sandbox_attempt, each.metadata.attempt + 1);
    }
  }

  bool may_run = walk_init_containers(pod, runtime, round, actions.sandbox_id, probes, actions);
  if (actions.finished) {
    actions.kill.clear();
    actions.start.clear();
    actions.stop_sandboxes = true;
    return actions;
  }
  if (may_run) {
    bool any = false;
    for (const Container& container : pod.spec.containers) {
      any |= reconcile(pod, container, false, runtime, round, actions.sandbox_id, probes, actions);
    }
    actions.finished = !any;
  } else if (!usable) {
    // Without a sandbox nothing runs: a pod whose containers have all ended for good must not start over.
    actions.finished = std::ranges::all_of(pod.spec.containers, [&](const Container& container) {
      const std::optional<int32_t> exit_code = last_exit_code(pod, runtime, container.name);
      return exit_code && !round.is_outdated(runtime.latest(container.name)) &&
             !should_restart(pod, container, false, *exit_code);
    });
  }
  if (actions.finished) {
    actions.kill.clear();
    actions.start.clear();
    actions.stop_sandboxes = true;
    return actions;
  }
  if (!usable) {
    actions.stop_sandboxes = sandbox != nullptr;
    actions.create_sandbox = true;
    actions.kill.clear();  // they end with the sandbox
  }
  return actions;
}

}  // namespace trireme::kubelet
