#include "explain/why.h"

#include <fmt/format.h>

#include <set>

#include "api/conditions.h"
#include "api/custom_resource.h"
#include "api/endpoint_slices.h"
#include "api/ingress_backends.h"
#include "api/owners.h"
#include "api/value_lists.h"
#include "base/text.h"
#include "base/word_list.h"
#include "client/discovery.h"
#include "explain/claims.h"
#include "explain/conditions.h"
#include "explain/deletions.h"
#include "explain/nodes.h"
#include "explain/pod_explanation.h"
#include "explain/pod_failures.h"
#include "explain/pods.h"
#include "explain/services.h"
#include "explain/webhooks.h"
#include "explain/workloads.h"

namespace trireme::explain {
namespace {

namespace appsv1 = api::appsv1;
namespace batchv1 = api::batchv1;
namespace corev1 = api::corev1;
namespace networkingv1 = api::networkingv1;

constexpr size_t kMostTroubles = 50;
constexpr int kMostSuspects = 300;
constexpr int kMostCloserLooks = 100;
constexpr int64_t kMaxObjectsOfKind = 200;
constexpr size_t kMaxBytesOfOtherKinds = 8 << 20;

template <typename T>
Explanation explain_known(Reader& reader, const T& object) {
  constexpr bool kExplainsDeletion = std::is_same_v<T, corev1::Pod> || std::is_same_v<T, corev1::Namespace> ||
                                     std::is_same_v<T, corev1::PersistentVolumeClaim>;
  if (!kExplainsDeletion && object.metadata.deletion_timestamp)
    return explain_deletion(api::resource_of<T>().kind, object.metadata, reader.now());
  return explain_object(reader, object);
}

bool has_webhooks(const api::ResourceInfo& resource) {
  return resource.group == std::string_view("admissionregistration.k8s.io") &&
         std::string_view(resource.kind).ends_with("WebhookConfiguration");
}

Result<Explanation> explain_other(Reader& reader, const api::ResourceInfo& resource, api::Value object) {
  TRY_ASSIGN(const auto metadata, api::decode_json<api::metav1::ObjectMeta>(api::to_json(object["metadata"])));
  const std::string& name = metadata.name;
  if (metadata.deletion_timestamp) return explain_deletion(resource.kind, metadata, reader.now());
  if (has_webhooks(resource)) return explain_webhooks(reader, fmt::format("{} {}", resource.kind, name), object);
  Explanation explanation = explain_conditions(fmt::format("{} {}", resource.kind, name), object);
  if (explanation.since)
    explanation.suspects = {
        {{api::GroupResource(resource).to_string(), resource.kind, metadata.namespace_, name}, "spec"}};
  return explanation;
}

template <typename T, typename... Others>
Result<Explanation> explain_as(Reader& reader, const api::ResourceInfo& resource, const std::string& ns,
                               const std::string& name) {
  if (resource.type == &api::type_info<T>()) {
    TRY_ASSIGN(const T object, reader.get<T>(ns, name));
    return explain_known(reader, object);
  }
  if constexpr (sizeof...(Others) > 0) {
    return explain_as<Others...>(reader, resource, ns, name);
  } else {
    TRY_ASSIGN(const std::string json, reader.raw().get(resource, ns, name));
    TRY_ASSIGN(api::Value object, api::parse_value(json));
    return explain_other(reader, resource, std::move(object));
  }
}

/// Reads each kind with one list, and explains only the objects that look suspect in it.
class TroubleSearch {
 public:
  TroubleSearch(Reader& reader, std::string ns) : reader_(reader), ns_(std::move(ns)) {}

  Result<Troubles> run() {
    TRY_ASSIGN(const Objects<corev1::Pod> pods, reader_.pods(ns_));
    for (const auto& event : list<corev1::Event, corev1::EventList>({.field_selector = "type=Warning"}))
      suspects_.insert(event->involved_object.uid);
    if (ns_.empty()) {
      examine(list<corev1::Node, corev1::NodeList>(), [&](const auto& node) { return is_unwell(node); });
      examine(list<corev1::Namespace, corev1::NamespaceList>(), [](const auto&) { return false; });
    }
    examine_workloads(pods);
    examine(list<corev1::PersistentVolumeClaim, corev1::PersistentVolumeClaimList>(),
            [](const auto& claim) { return claim.status.phase != corev1::kClaimBound; });
    examine_services();
    examine_other_kinds();
    return std::move(troubles_);
  }

 private:
  template <typename T, typename List>
  Objects<T> list(const client::ListOptions& options = {}) {
    return reader_.list<T, List>(ns_, options).value_or({});
  }

  bool is_unwell(const corev1::Node& node) { return !explain_object(reader_, node).healthy(); }

  /// Null unless the object's controller is a workload, whose explanation then covers the object.
  static const api::metav1::OwnerReference* workload_of(const api::metav1::ObjectMeta& metadata) {
    const api::metav1::OwnerReference* owner = api::controller_of(metadata);
    if (owner == nullptr) return nullptr;
    const bool is_workload = owner->api_version == "apps/v1" || owner->api_version == "batch/v1" ||
                             (owner->api_version == "v1" && owner->kind == "ReplicationController");
    return is_workload ? owner : nullptr;
  }

  template <typename T, typename IsSuspect>
  void examine(const Objects<T>& objects, IsSuspect is_suspect) {
    for (const auto& object : objects) {
      const api::metav1::ObjectMeta& metadata = object->metadata;
      if (metadata.deletion_timestamp) {
        if (is_overdue(metadata, reader_.now())) add(*object);
        continue;
      }
      if (!is_suspect(*object)) continue;
      if (const auto* owner = workload_of(metadata)) {
        suspects_.insert(owner->uid);
      } else {
        add(*object);
      }
    }
  }

  template <typename T>
  void add(const T& object) {
    if (troubles_.entries.size() >= kMostTroubles || ++examined_ > kMostSuspects) {
      ++troubles_.unexamined;
      return;
    }
    Explanation explanation = explain_known(reader_, object);
    constexpr bool kPassesOn = std::is_same_v<T, corev1::Service> || std::is_same_v<T, networkingv1::Ingress>;
    // The pod or Service behind it has an entry of its own.
    const bool is_passed_on = kPassesOn && explanation.hops.empty() && explanation.culprit &&
                              (explanation.culprit->kind == "Pod" || explanation.culprit->kind == "Service");
    if (!is_passed_on) enter(name_of(object), std::move(explanation));
  }

  void enter(ObjectName object, Explanation explanation) {
    if (!explanation.is_trouble() && !explanation.is_note) return;
    explanation.runs = {};
    std::vector<Troubles::Entry>& entries = explanation.is_trouble() ? troubles_.entries : troubles_.notes;
    const auto has_same_cause = [&](const Troubles::Entry& entry) {
      return entry.object.ns == object.ns && entry.explanation.cause == explanation.cause;
    };
    if (std::ranges::any_of(entries, has_same_cause)) return;
    if (entries.size() < kMostTroubles) return entries.push_back({std::move(object), std::move(explanation)});
    ++troubles_.unexamined;
  }

  template <typename T>
  bool is_marked(const T& object) const {
    return suspects_.contains(object.metadata.uid);
  }

  bool has_died(const History& runs) const {
    return std::ranges::any_of(runs, [&](const api::Run& run) {
      return run.is_death() && reader_.now() - api::Time::from_unix(run.ended).wall() < kDeathsCountFor;
    });
  }

  /// From the pods upwards, because each level marks its owners.
  void examine_workloads(const Objects<corev1::Pod>& pods) {
    const auto lacks_pods = [&](const auto& workload) {
      const Replicas replicas = replicas_of(workload);
      return replicas.ready < replicas.wanted || is_marked(workload) ||
             has_died(reader_.evidence().runs_of(
                 api::workload_key(workload.metadata.namespace_, name_of(workload).kind, workload.metadata.name)));
    };
    const auto lags = [&](const auto& workload) { return lacks_pods(workload) || held_rollout(workload); };
    fetch_evidence(reader_, pods);
    fetch_all_evidence(reader_);
    examine(pods, [&](const auto& pod) {
      return !is_well(pod, reader_.now()) || has_recorded_failures(reader_, pod) ||
             has_died(api::runs_of(pod, api::Time(reader_.now()).unix_seconds()));
    });
    examine(list<corev1::ReplicationController, corev1::ReplicationControllerList>(), lacks_pods);
    examine(list<appsv1::ReplicaSet, appsv1::ReplicaSetList>(), lacks_pods);
    examine(list<appsv1::Deployment, appsv1::DeploymentList>(), lags);
    examine(list<appsv1::StatefulSet, appsv1::StatefulSetList>(), lags);
    examine(list<appsv1::DaemonSet, appsv1::DaemonSetList>(), lags);
    examine(list<batchv1::Job, batchv1::JobList>(), [&](const auto& job) {
      return !job.status.completion_time && (is_marked(job) || api::is_condition_true(job.status.conditions, "Failed"));
    });
    examine(list<batchv1::CronJob, batchv1::CronJobList>(),
            [&](const auto& each) { return is_marked(each) || !each.status.active.empty(); });
  }

  /// The kinds that are judged by their conditions or their webhooks.
  void examine_other_kinds() {
    size_t bytes = 0;
    for (const api::ResourceInfo& resource : client::discover(reader_.raw()).value_or({}).resources) {
      const bool is_custom = resource.type == nullptr || api::is_custom(*resource.type);
      const bool has_conditions =
          is_among("horizontalpodautoscalers poddisruptionbudgets apiservices", resource.resource) ||
          (is_custom && std::ranges::count(resource.subresources, "status") > 0);
      if ((!has_conditions && !has_webhooks(resource)) || (!resource.namespaced && !ns_.empty())) continue;
      const bool has_room = bytes < kMaxBytesOfOtherKinds;
      const std::string json =
          reader_.raw().list(resource, ns_, {.limit = has_room ? kMaxObjectsOfKind : 1}).value_or("{}");
      bytes += json.size();
      const api::Value page = api::parse_value(json).value_or({});
      if (const api::Value* left = page.at_path({"metadata", "remainingItemCount"}); left != nullptr && left->is_int())
        troubles_.unexamined += std::clamp<int64_t>(left->as_int(), 0, INT32_MAX);
      for (const api::Value& object : api::list_at(page, {"items"})) {
        const auto part = [&](std::string_view name) { return std::string(object.text_at({"metadata", name})); };
        if (!object.is_object()) continue;
        enter({api::GroupResource(resource).to_string(), resource.kind, part("namespace"), part("name")},
              explain_other(reader_, resource, object).value_or(unchecked("")));
      }
    }
  }

  /// Kubelets are asked about so many Services and Ingresses that look well.
  bool takes_closer_look() {
    const bool has_room = ++closer_looks_ <= kMostCloserLooks;
    troubles_.unexamined += has_room ? 0 : 1;
    return has_room;
  }

  void examine_services() {
    std::set<std::string> served;
    for (const auto& slice : list<api::discoveryv1::EndpointSlice, api::discoveryv1::EndpointSliceList>()) {
      if (!slice->endpoints.empty() && !slice->ports.empty()) served.insert(api::service_key(*slice));
    }
    examine(list<corev1::Service, corev1::ServiceList>(), [&](const corev1::Service& service) {
      return !served.contains(service.metadata.namespace_ + "/" + service.metadata.name) ||
             (service.spec.type == corev1::kServiceTypeLoadBalancer && service.status.load_balancer.ingress.empty()) ||
             (!service.spec.selector.empty() && takes_closer_look());
    });
    examine(list<networkingv1::Ingress, networkingv1::IngressList>(), [&](const networkingv1::Ingress& ingress) {
      const auto is_served = [&](const auto* backend) {
        return served.contains(ingress.metadata.namespace_ + "/" + backend->name);
      };
      return is_marked(ingress) || ingress.status.load_balancer.ingress.empty() ||
             !std::ranges::all_of(api::service_backends(ingress), is_served) || takes_closer_look();
    });
  }

  Reader& reader_;
  const std::string ns_;
  std::set<std::string> suspects_;  ///< The uids of objects with a warning, or with a suspect dependent.
  int examined_ = 0;
  int closer_looks_ = 0;
  Troubles troubles_;
};

}  // namespace

Result<Explanation> why(Reader& reader, const api::ResourceInfo& resource, const std::string& ns,
                        const std::string& name) {
  return explain_as<corev1::Pod, corev1::ReplicationController, appsv1::Deployment, appsv1::ReplicaSet,
                    appsv1::StatefulSet, appsv1::DaemonSet, batchv1::Job, batchv1::CronJob, corev1::Service,
                    networkingv1::Ingress, corev1::PersistentVolumeClaim, corev1::Node, corev1::Namespace>(
      reader, resource, ns, name);
}

Result<Troubles> find_troubles(Reader& reader, const std::string& ns) {
  reader.forbid_connections();
  return TroubleSearch(reader, ns).run();
}

api::Value as_value(const Troubles& troubles) {
  const auto list_of = [](const std::vector<Troubles::Entry>& found) {
    api::Value entries = api::Value::array();
    for (const auto& [object, explanation] : found) {
      api::Value entry = as_value(explanation);
      entry["object"] = as_value(object);
      entries.push_back(std::move(entry));
    }
    return entries;
  };
  return api::Value::Map{{"troubles", list_of(troubles.entries)},
                         {"notes", list_of(troubles.notes)},
                         {"unchecked", "No request was sent to a program; ask about an Ingress or a URL for that."},
                         {"unexamined", troubles.unexamined}};
}

}  // namespace trireme::explain
