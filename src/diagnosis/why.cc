#include "diagnosis/why.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/selectors.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "api/volumes.h"
#include "base/text.h"

namespace trireme::diagnosis {
namespace {

using api::corev1::Event;
using api::corev1::Pod;

WallTime last_seen(const Event& event) {
  if (event.series) return event.series->last_observed_time.wall();
  return event.last_timestamp ? event.last_timestamp.wall() : event.event_time.wall();
}

void add_events(client::Client& client, const std::string& ns, const std::string& uid, std::vector<Event>& events) {
  auto list = client.list<Event, api::corev1::EventList>(ns, {.field_selector = "involvedObject.uid=" + uid});
  if (list.ok()) std::ranges::move(list->items, std::back_inserter(events));
  std::ranges::stable_sort(events, {}, last_seen);
}

Explanation why_pod(client::Client& client, const Pod& pod) {
  const std::string& ns = pod.metadata.namespace_;
  PodFacts facts{pod};
  // The events of a static pod name the uid that it has on its node.
  add_events(client, ns, pod.metadata.annotations.get(api::corev1::kMirrorPodAnnotationKey, pod.metadata.uid),
             facts.events);
  if (!pod.spec.node_name.empty()) {
    if (auto node = client.get<api::corev1::Node>("", pod.spec.node_name); node.ok()) facts.node = std::move(*node);
  }
  for (const auto& volume : pod.spec.volumes) {
    const std::string name = api::claim_name(pod, volume);
    if (name.empty()) continue;
    auto claim = client.get<api::corev1::PersistentVolumeClaim>(ns, name);
    if (!claim.ok()) continue;
    add_events(client, ns, claim->metadata.uid, facts.events);
    facts.claims.push_back(std::move(*claim));
  }
  auto policies = client.list<api::networkingv1::NetworkPolicy, api::networkingv1::NetworkPolicyList>(ns);
  if (policies.ok()) facts.policies = std::move(policies->items);
  return explain_pod(facts);
}

/// Why the controller's last attempt to create a pod failed; empty when it did not.
template <typename Workload>
std::string refusal_of(client::Client& client, const Workload& workload) {
  if constexpr (std::is_same_v<Workload, api::appsv1::Deployment> ||
                std::is_same_v<Workload, api::appsv1::ReplicaSet>) {
    const auto failure = std::ranges::find_if(workload.status.conditions,
                                              [](const auto& each) { return each.type == "ReplicaFailure"; });
    return failure == workload.status.conditions.end() ? std::string() : failure->message;
  }
  std::vector<Event> events;
  add_events(client, workload.metadata.namespace_, workload.metadata.uid, events);
  std::erase_if(events, [](const Event& event) { return !event.reason.ends_with("Create"); });
  return events.empty() || events.back().reason != "FailedCreate" ? std::string() : events.back().message;
}

template <typename Workload>
Result<Explanation> why_workload(client::Client& client, const std::string& ns, const std::string& name) {
  TRY_ASSIGN(const Workload workload, client.get<Workload>(ns, name));
  const std::string subject = fmt::format("{} {}", api::type_info<Workload>().kind, name);
  if (const std::string refusal = refusal_of(client, workload); !refusal.empty())
    return explain_refusal(subject, refusal);
  TRY_ASSIGN(const auto selector,
             api::LabelSelector::from(workload.spec.selector.value_or(api::metav1::LabelSelector())));
  TRY_ASSIGN(const auto pods, (client.list<Pod, api::corev1::PodList>(ns, {.label_selector = selector.to_string()})));
  if (pods.items.empty())
    return Explanation{false, subject + " has no pods.",
                       "Check its replicas, that it is not suspended, and that a node matches."};
  for (const Pod& pod : pods.items) {
    // The pod alone tells whether it is healthy; only one with trouble is worth more requests.
    if (!explain_pod({pod}).healthy) return why_pod(client, pod);
  }
  return Explanation{
      true,
      fmt::format("{} is healthy: all of its {} pods are ready or have completed.", subject, pods.items.size()),
      {}};
}

}  // namespace

Result<Explanation> why(client::Client& client, const std::string& ns, const std::string& subject) {
  const size_t slash = subject.find('/');
  const std::string kind =
      slash == std::string::npos ? "pod" : lowered(subject.substr(0, std::min(slash, subject.find('.'))));
  const std::string name = subject.substr(slash + 1);
  if (name.empty()) return Status::bad_request("a name is missing: trireme why pod/NAME");
  const auto is = [&](const std::string& singular, std::string_view abbreviation) {
    return kind == singular || kind == singular + "s" || kind == abbreviation;
  };
  if (is("deployment", "deploy")) return why_workload<api::appsv1::Deployment>(client, ns, name);
  if (is("replicaset", "rs")) return why_workload<api::appsv1::ReplicaSet>(client, ns, name);
  if (is("statefulset", "sts")) return why_workload<api::appsv1::StatefulSet>(client, ns, name);
  if (is("daemonset", "ds")) return why_workload<api::appsv1::DaemonSet>(client, ns, name);
  if (is("job", "job")) return why_workload<api::batchv1::Job>(client, ns, name);
  if (!is("pod", "po")) {
    return Status::bad_request(
        fmt::format("\"{}\" is not one of pod, deployment, replicaset, statefulset, daemonset and job", kind));
  }
  const auto pod = client.get<Pod>(ns, name);
  if (pod.ok()) return why_pod(client, *pod);
  if (!pod.status().is(Reason::kNotFound)) return pod.status();
  return Status::not_found(
      fmt::format("there is no pod {} in namespace {}; if a controller should have made it, ask for that: trireme why "
                  "deployment/NAME",
                  name, ns));
}

}  // namespace trireme::diagnosis
