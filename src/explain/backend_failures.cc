#include "explain/backend_failures.h"

#include <fmt/format.h>

#include <set>

#include "api/containers.h"
#include "base/text.h"
#include "explain/crash_causes.h"
#include "ingress/request_failures.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;

Evidence::Failures answers_of(Reader& reader, const corev1::Pod& pod) {
  Evidence::Failures answers;
  if (pod.spec.host_network) return answers;
  for (const auto& [ip, start] : reader.evidence().addresses_of(pod)) {
    for (api::RequestFailure& each : reader.evidence().of_backend(ip)) {
      if (each.last >= start && each.reason.starts_with(ingress::kAnsweredByBackend))
        answers.push_back(std::move(each));
    }
  }
  return answers;
}

/// The container whose log kubectl shows, unless another declares a port and that one does not.
const corev1::Container& serving_container(const corev1::Pod& pod) {
  const std::string& named = pod.metadata.annotations.get("kubectl.kubernetes.io/default-container");
  if (const corev1::Container* container = api::find_container(pod, named)) return *container;
  const auto with_port =
      std::ranges::find_if(pod.spec.containers, [](const auto& each) { return !each.ports.empty(); });
  return with_port != pod.spec.containers.end() ? *with_port : pod.spec.containers.front();
}

}  // namespace

bool has_server_errors(Reader& reader, const corev1::Pod& pod) { return !answers_of(reader, pod).empty(); }

std::optional<Explanation> server_errors(Reader& reader, const corev1::Pod& pod) {
  std::optional<api::RequestFailure> sum;
  std::set<std::string> statuses;
  for (const api::RequestFailure& each : answers_of(reader, pod)) {
    add_up(sum, each);
    statuses.insert(each.reason.substr(ingress::kAnsweredByBackend.size()));
  }
  if (!sum) return std::nullopt;
  const Explanation found = with_backend_cause(
      reader, pod,
      trouble(fmt::format("Pod {} has answered requests of the ingress with {}, {}.", pod.metadata.name,
                          join_texts(statuses, " and "), occurrences(*sum)),
              fmt::format("Read `kubectl logs -n {} {}`.", pod.metadata.namespace_, pod.metadata.name)));
  return is_ongoing(*sum, reader.now()) ? found : as_note(found);
}

std::optional<Explanation> killed_processes(Reader& reader, const corev1::Pod& pod) {
  constexpr Duration kTimeForEachKill = std::chrono::minutes(5);
  for (const api::RequestFailure& kills : reader.evidence().of("memory", pod.metadata.uid)) {
    const auto status = std::ranges::find(pod.status.container_statuses, kills.target, &corev1::ContainerStatus::name);
    const corev1::Container* container = api::find_container(pod, kills.target);
    if (status == pod.status.container_statuses.end() || !status->state.running || container == nullptr) continue;
    const api::Time started = status->state.running->started_at;
    const Explanation found = trouble(
        fmt::format("The kernel has killed {} of container {} in pod {} since {}, because it needed more memory than "
                    "its limit of {}.",
                    kills.count == 1 ? "a process" : fmt::format("{} processes", kills.count), kills.target,
                    pod.metadata.name, started.to_string(), container->resources.limits.get("memory").to_string()),
        "Raise resources.limits.memory, or run fewer workers.");
    const bool is_frequent = kills.count >= 2 && (reader.now() - started.wall()) / kills.count <= kTimeForEachKill;
    return is_frequent ? found : as_note(found);
  }
  return std::nullopt;
}

Explanation with_backend_cause(Reader& reader, const corev1::Pod& pod, Explanation failure) {
  if (pod.spec.containers.empty()) return failure;
  std::optional<Explanation> cause = killed_processes(reader, pod);
  if (!cause) {
    const std::string& container = serving_container(pod).name;
    if (const std::string output = reader.last_output(pod, container, false); !output.empty())
      append(failure.cause, fmt::format("The last output of pod {}: {}", pod.metadata.name, clause(output)));
    cause = known_cause(reader, pod, {container, ""});
  }
  if (!cause) return failure;
  append(failure.cause, cause->cause);
  failure.remedy = cause->remedy;
  return failure;
}

}  // namespace trireme::explain
