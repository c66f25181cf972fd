#include "kubelet/probes/probe_manager.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <vector>

#include "api/conditions.h"
#include "api/containers.h"
#include "base/descriptor.h"
#include "base/metrics.h"
#include "kubelet/images/image_manager.h"
#include "kubelet/probes/handlers.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/environment.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::Pod;

constexpr const char* kUserAgent = "kube-probe/1.36";

std::string_view name_of(ProbeKind kind) {
  switch (kind) {
    case ProbeKind::kLiveness:
      return "Liveness";
    case ProbeKind::kReadiness:
      return "Readiness";
    case ProbeKind::kStartup:
      break;
  }
  return "Startup";
}

const api::corev1::Probe* spec_of(const Container& container, ProbeKind kind) {
  const auto& box = kind == ProbeKind::kLiveness    ? container.liveness_probe
                    : kind == ProbeKind::kReadiness ? container.readiness_probe
                                                    : container.startup_probe;
  return box ? &*box : nullptr;
}

Seconds at_least_one(int32_t seconds) { return Seconds(std::max(seconds, 1)); }

/// Whether the pod's last status shows this very container ready or started: after the kubelet's own restart such a
/// container keeps its verdict until the probe says otherwise. In a pod that is not Ready, as after an outage of the
/// node, readiness is probed first.
bool was(const Pod& pod, const std::string& container_id, ProbeKind kind) {
  if (kind == ProbeKind::kReadiness && !api::is_condition_true(pod.status.conditions, api::corev1::kPodReady))
    return false;
  for (const auto* list : {&pod.status.container_statuses, &pod.status.init_container_statuses}) {
    for (const auto& status : *list) {
      if (!status.container_id.ends_with("//" + container_id)) continue;
      return kind == ProbeKind::kReadiness ? status.ready : status.started.value_or(false);
    }
  }
  return false;
}

}  // namespace

ProbeManager::ProbeManager(std::shared_ptr<cri::Runtime> runtime, std::shared_ptr<Clock> clock, TaskPool& pool,
                           client::EventRecorder* events, ProbeResults& results,
                           std::function<void(const std::string&)> on_change)
    : runtime_(std::move(runtime)),
      clock_(std::move(clock)),
      pool_(pool),
      events_(events),
      results_(results),
      on_change_(std::move(on_change)) {}

void ProbeManager::drop(const Key& key) {
  auto entry = probes_.find(key);
  if (entry == probes_.end()) return;
  results_.erase(entry->second.container_id, key.kind);
  entry->second.dropped.request_stop();
  probes_.erase(entry);
}

void ProbeManager::sync(const std::shared_ptr<const Pod>& pod, const RuntimePod& runtime, const std::string& host) {
  std::lock_guard lock(mutex_);
  if (stopped_) return;
  const std::string& uid = pod->metadata.uid;
  auto visit = [&](const Container& container) {
    const cri::ContainerStatus* status = runtime.latest(container.name);
    bool running = status != nullptr && status->state == cri::ContainerState::kRunning;
    for (ProbeKind kind : {ProbeKind::kStartup, ProbeKind::kLiveness, ProbeKind::kReadiness}) {
      const api::corev1::Probe* spec = spec_of(container, kind);
      if (spec == nullptr) continue;
      Key key{uid, container.name, kind};
      // Others begin when the startup probe has succeeded; it ends then.
      bool wanted = running && (kind == ProbeKind::kStartup) != container_started(container, *status, results_);
      if (!running) {
        drop(key);
        continue;
      }
      auto entry = probes_.find(key);
      if (entry != probes_.end() && entry->second.container_id != status->id) {
        drop(key);
        entry = probes_.end();
      }
      // The probes of a static pod begin before its mirror is known.
      if (kind == ProbeKind::kStartup && was(*pod, status->id, kind) && results_.get(status->id, kind) != false) {
        results_.set(status->id, kind, true);
        wanted = false;
      }
      if (!wanted) {
        if (entry != probes_.end() && kind == ProbeKind::kStartup) probes_.erase(entry);  // its verdict stays
        continue;
      }
      if (entry != probes_.end()) {
        entry->second.host = host;
        const bool has_result = entry->second.successes + entry->second.failures > 0;
        if (kind == ProbeKind::kReadiness && !has_result && was(*pod, status->id, kind))
          results_.set(status->id, kind, true);
        continue;
      }
      Probe probe;
      probe.pod = pod;
      probe.container = api::find_container(*pod, container.name);
      probe.spec = spec_of(*probe.container, kind);
      probe.container_id = status->id;
      probe.host = host;
      if (kind == ProbeKind::kLiveness) results_.set(status->id, kind, true);
      if (kind == ProbeKind::kReadiness) results_.set(status->id, kind, was(*pod, status->id, kind));
      Duration since = clock_->now() - wall_time(status->started_at);
      Duration delay = std::max<Duration>(Seconds(spec->initial_delay_seconds) - since, Duration::zero());
      schedule(key, probes_.emplace(key, std::move(probe)).first->second, delay);
    }
  };
  for (const Container& container : pod->spec.init_containers) {
    if (is_restartable_init(container)) visit(container);
  }
  for (const Container& container : pod->spec.containers) visit(container);
}

void ProbeManager::schedule(const Key& key, Probe& probe, Duration delay) {
  probe.generation = ++last_generation_;
  probe.timer = clock_->call_after(delay, [this, key, generation = probe.generation] {
    pool_.post([this, key, generation] { run(key, generation); });
  });
}

void ProbeManager::run(const Key& key, uint64_t generation) {
  std::shared_ptr<const Pod> pod;
  const Container* container;
  const api::corev1::Probe* spec;
  std::string id, host;
  std::stop_token stop;
  {
    std::lock_guard lock(mutex_);
    auto entry = probes_.find(key);
    if (entry == probes_.end() || entry->second.generation != generation) return;
    pod = entry->second.pod;
    container = entry->second.container;
    spec = entry->second.spec;
    id = entry->second.container_id;
    host = entry->second.host;
    stop = entry->second.dropped.get_token();
  }
  const auto& handler = spec->probe_handler;
  Seconds timeout = at_least_one(spec->timeout_seconds);
  const Duration began = clock_->monotonic();
  HandlerOutcome outcome{false, "the probe has no handler"};
  if (handler.exec) {
    outcome = run_exec(*runtime_, id, *handler.exec, timeout, stop);
  } else if (handler.http_get) {
    outcome = run_http_get(*handler.http_get, *container, host, timeout, kUserAgent, stop);
  } else if (handler.tcp_socket) {
    outcome = run_tcp_socket(*handler.tcp_socket, *container, host, timeout, stop);
  } else if (handler.grpc) {
    outcome = run_grpc(*handler.grpc, host, timeout, stop);
  }
  // A kubelet that has run out of descriptors or memory has not asked the container.
  if (!handler.exec && !outcome.success && !outcome.answered && !outcome.errored)
    outcome.errored = !Descriptor(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).valid();
  conclude(key, generation, outcome, clock_->monotonic() - began);
}

void ProbeManager::conclude(const Key& key, uint64_t generation, const HandlerOutcome& outcome, Duration took) {
  bool changed = false;
  {
    std::lock_guard lock(mutex_);
    auto entry = probes_.find(key);
    if (entry == probes_.end() || entry->second.generation != generation) return;
    Probe& probe = entry->second;
    Tally& tally =
        tallies_.try_emplace(key, Tally{probe.pod->metadata.namespace_, probe.pod->metadata.name}).first->second;
    ++tally.results[outcome.errored ? "unknown" : outcome.success ? "successful" : "failed"];
    ++tally.count;
    tally.time += took;
    // The period runs from start to start, so a probe that times out is not slower to reach its threshold.
    const Duration pause = std::max<Duration>(at_least_one(probe.spec->period_seconds) - took, Duration::zero());
    if (outcome.errored) {
      events_->warning(
          container_reference(*probe.pod, *probe.container), "Unhealthy",
          fmt::format("{} probe errored and resulted in unknown state: {}", name_of(key.kind), outcome.output));
      return schedule(key, probe, pause);
    }
    probe.successes = outcome.success ? probe.successes + 1 : 0;
    probe.failures = outcome.success ? 0 : probe.failures + 1;
    if (!outcome.success) {
      events_->warning(container_reference(*probe.pod, *probe.container), "Unhealthy",
                       fmt::format("{} probe failed: {}", name_of(key.kind), outcome.output));
    } else if (outcome.warning) {
      events_->warning(container_reference(*probe.pod, *probe.container), "ProbeWarning",
                       fmt::format("{} probe warning: {}", name_of(key.kind), outcome.output));
    }
    if (probe.successes >= std::max(probe.spec->success_threshold, 1)) {
      changed = results_.set(probe.container_id, key.kind, true);
    } else if (probe.failures >= std::max(probe.spec->failure_threshold, 1)) {
      changed = results_.set(probe.container_id, key.kind, false);
      probe.decided = key.kind != ProbeKind::kReadiness;
    }
    // A container that is to be replaced, or has started up, is not probed again for it.
    bool over = probe.decided || (key.kind == ProbeKind::kStartup && changed);
    if (!over) schedule(key, probe, pause);
  }
  if (changed) on_change_(key.pod_uid);
}

void ProbeManager::stop_liveness_and_startup(const std::string& pod_uid) {
  std::lock_guard lock(mutex_);
  for (auto entry = probes_.lower_bound(Key{pod_uid, "", ProbeKind::kLiveness});
       entry != probes_.end() && entry->first.pod_uid == pod_uid; ++entry) {
    if (entry->first.kind == ProbeKind::kReadiness) continue;
    // The entry stays for its verdict: a container that has started up remains so.
    entry->second.generation = ++last_generation_;
    entry->second.timer.reset();
  }
}

void ProbeManager::remove_pod(const std::string& pod_uid) {
  std::lock_guard lock(mutex_);
  auto entry = probes_.lower_bound(Key{pod_uid, "", ProbeKind::kLiveness});
  while (entry != probes_.end() && entry->first.pod_uid == pod_uid) {
    results_.erase(entry->second.container_id, entry->first.kind);
    entry->second.dropped.request_stop();
    entry = probes_.erase(entry);
  }
  std::erase_if(tallies_, [&](const auto& tally) { return tally.first.pod_uid == pod_uid; });
}

std::string ProbeManager::metrics_text() {
  std::string totals, durations;
  metrics::print_head(totals, "prober_probe_total", "counter", "Liveness, readiness and startup probes by result.");
  metrics::print_head(durations, "prober_probe_duration_seconds", "summary", "Duration of probes.");
  const std::lock_guard lock(mutex_);
  for (const auto& [key, tally] : tallies_) {
    const auto labels = [&, key = key, tally = &tally](const std::string& more) {
      return metrics::label_text({"container", "namespace", "pod", "pod_uid", "probe_type"},
                                 {key.container, tally->ns, tally->pod, key.pod_uid, std::string(name_of(key.kind))},
                                 more);
    };
    for (const auto& [result, count] : tally.results) {
      totals += fmt::format("prober_probe_total{} {}\n", labels(fmt::format("result=\"{}\"", result)), count);
    }
    durations += fmt::format("prober_probe_duration_seconds_sum{0} {1}\nprober_probe_duration_seconds_count{0} {2}\n",
                             labels(""), std::chrono::duration<double>(tally.time).count(), tally.count);
  }
  return totals + durations;
}

void ProbeManager::stop() {
  std::lock_guard lock(mutex_);
  stopped_ = true;
  for (auto& [key, probe] : probes_) probe.dropped.request_stop();
  probes_.clear();
}

}  // namespace trireme::kubelet
