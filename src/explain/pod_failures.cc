#include "explain/pod_failures.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/conditions.h"
#include "api/pod_phase.h"
#include "api/pod_selectors.h"
#include "api/types/authorizationv1.h"
#include "base/text.h"
#include "explain/backend_failures.h"
#include "explain/last_hops.h"
#include "explain/refused_calls.h"
#include "explain/stale_values.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;
using api::RequestFailure;

/// An address had other owners before the pod, and has others after it.
Evidence::Failures sent_by(Reader& reader, const corev1::Pod& pod, const std::string& component) {
  Evidence::Failures own;
  if (pod.spec.host_network || api::is_finished(pod)) return own;
  for (const auto& [ip, start] : reader.evidence().addresses_of(pod)) {
    for (RequestFailure& each : reader.evidence().of(component, ip)) {
      if (each.last < start || own.size() == api::RecentFailures::kMaxOfSubject) continue;
      if (each.first < start) each = {each.subject, each.target, each.reason, each.last, each.last};
      own.push_back(std::move(each));
    }
  }
  return own;
}

std::optional<Explanation> judge_refusal(Reader& reader, const corev1::Pod& pod, const RequestFailure& refusal) {
  const std::vector<std::string_view> parts = split(refusal.target, '/');
  if (parts.size() != 5) return std::nullopt;
  const std::string &ns = pod.metadata.namespace_, &account = pod.spec.service_account_name;
  api::authorizationv1::SubjectAccessReview review;
  review.spec.user = fmt::format("system:serviceaccount:{}:{}", ns, account);
  review.spec.groups = {"system:serviceaccounts", "system:serviceaccounts:" + ns, "system:authenticated"};
  auto& asked = review.spec.resource_attributes.emplace();
  asked.verb = refusal.reason;
  asked.group = parts[0];
  asked.resource = parts[1];
  asked.subresource = parts[2];
  asked.namespace_ = parts[3];
  asked.name = parts[4];
  if (reader.helper().create(review).value_or({}).status.allowed) return std::nullopt;
  const auto after = [](const char* mark, const std::string& text) { return text.empty() ? "" : mark + text; };
  const Explanation refused =
      trouble(fmt::format("The API server has refused pod {} to {} {}{}{}{}, {}.", pod.metadata.name, asked.verb,
                          asked.resource, after(".", asked.group), after("/", asked.subresource),
                          after(" in namespace ", asked.namespace_), occurrences(refusal)),
              fmt::format("If it should have that right, bind a {}Role with it to its service account {}.",
                          asked.namespace_.empty() ? "Cluster" : "", account));
  return is_ongoing(refusal, reader.now()) ? refused : as_note(refused);
}

/// Why MEMBER.SERVICE has no DNS record; absent if it has one by now.
std::optional<std::string> member_remedy(Reader& reader, const corev1::Service& service, std::string_view member) {
  const std::string& name = service.metadata.name;
  const Objects<corev1::Pod> pods =
      reader.pods(service.metadata.namespace_, api::service_selector(service).to_string()).value_or({});
  const auto found = std::ranges::find_if(pods, [&](const auto& pod) { return pod->spec.hostname == member; });
  if (service.spec.cluster_ip != "None")
    return fmt::format("Only a headless Service gives its pods names: create Service {} again with clusterIP None.",
                       name);
  if (found == pods.end())
    return fmt::format("Service {0} needs a ready pod {1} whose StatefulSet has the serviceName {0}.", name, member);
  if ((*found)->spec.subdomain != name)
    return fmt::format(
        "Pod {0} has {1}. Call it by that Service, or replace it by a pod whose StatefulSet has the serviceName {2}.",
        member, (*found)->spec.subdomain.empty() ? "no subdomain" : "the subdomain " + (*found)->spec.subdomain, name);
  if (service.spec.publish_not_ready_addresses ||
      api::is_condition_true((*found)->status.conditions, corev1::kPodReady))
    return std::nullopt;
  return fmt::format(
      "Pod {} has no name until it is ready. If peers must find it before, set publishNotReadyAddresses in Service {}.",
      member, name);
}

/// Absent if the name exists by now.
std::optional<std::string> lookup_remedy(Reader& reader, const corev1::Pod& pod, const RequestFailure& lookup) {
  const std::vector<std::string_view> labels = split_list(lookup.target, '.');
  const bool is_full_member = labels.size() > 3 && labels[3] == "svc";
  if (labels.size() == 2 || labels.size() == 3 || is_full_member) {
    const auto service =
        reader.get<corev1::Service>(labels.size() > 2 ? labels[2] : pod.metadata.namespace_, labels[1]);
    if (service.ok()) return member_remedy(reader, *service, labels[0]);
    if (is_full_member && service.status().is(Reason::kNotFound))
      return fmt::format(
          "Namespace {} has no Service {}: create it with clusterIP None, and make it the StatefulSet's serviceName.",
          labels[2], labels[1]);
  }
  if (lookup.reason != "NXDOMAIN" && labels.size() > 1)
    return "If it needs that name, check the DNS servers of its node.";
  const Objects<corev1::Service>& services = reader.services(pod.metadata.namespace_);
  const auto namesake =
      std::ranges::find_if(services, [&](const auto& each) { return each->metadata.name == labels[0]; });
  if (namesake != services.end() && (labels.size() < 3 || labels[2] == "svc"))
    return fmt::format("If it means Service {0} of namespace {1}, it must call {0}.{1}.", labels[0],
                       (*namesake)->metadata.namespace_);
  return "If it needs that name, correct it, or create the Service; one of another namespace is called NAME.NAMESPACE.";
}

std::optional<Explanation> judge_lookups(Reader& reader, const corev1::Pod& pod) {
  // The DNS server does not know a pod's own search path.
  if (pod.spec.dns_config && !pod.spec.dns_config->searches.empty()) return std::nullopt;
  const Evidence::Failures lookups = sent_by(reader, pod, "dns");
  for (const RequestFailure& lookup : lookups) {
    const std::vector<std::string_view> labels = split_list(lookup.target, '.');
    if (lookup.reason == api::kSearchContinued || labels.empty()) continue;
    const std::string_view ns = labels.size() > 1 ? labels[1] : std::string_view(pod.metadata.namespace_);
    const bool is_complete = labels.size() > 2 && labels[2] == "svc";
    const auto continues_it = [&](const RequestFailure& each) {
      return each.reason == api::kSearchContinued && each.target.starts_with(fmt::format("{}.", labels[0]));
    };
    if (is_complete && ns == pod.metadata.namespace_ && std::ranges::any_of(lookups, continues_it)) continue;
    // The full name of a member may be only the first try for a shorter one, which is then recorded, too.
    const auto shortens_it = [&](const RequestFailure& each) {
      return each.reason != api::kSearchContinued && each.target == fmt::format("{}.{}.", labels[0], labels[1]);
    };
    if (labels.size() > 3 && labels[3] == "svc" && std::ranges::any_of(lookups, shortens_it)) continue;
    if ((is_complete || labels.size() < 3) && reader.get<corev1::Service>(ns, labels[0]).ok()) continue;
    const auto remedy = lookup_remedy(reader, pod, lookup);
    if (!remedy) continue;
    return as_note(trouble(
        fmt::format("Pod {} could not resolve {}", pod.metadata.name,
                    clause(fmt::format("{} ({}), {}", join_texts(labels, "."), lookup.reason, occurrences(lookup)))),
        *remedy));
  }
  return std::nullopt;
}

bool is_in_pod_network(Reader& reader, const IpAddress& address) {
  return std::ranges::any_of(reader.nodes(), [&](const auto& node) {
    return node->spec.pod_cidrs.empty() || std::ranges::any_of(node->spec.pod_cidrs, [&](const std::string& text) {
             const auto range = IpPrefix::parse(text);
             return range && range->contains(address);
           });
  });
}

/// The labels of a receiver that the user may not read must not decide the answer. So a rule that may admit it counts
/// only if its policy has changed since the drop.
std::optional<Explanation> judge_drop_to_hidden_pod(Reader& reader, const corev1::Pod& pod, const RequestFailure& drop,
                                                    const Flow& flow) {
  const Policies own = reader.policies(pod.metadata.namespace_).value_or({});
  const Policies denying = denying_policies(own, pod, PolicyDirection::kEgress, Peer{.address = drop.target}, flow);
  const bool is_certain = !denying_policies(own, pod, PolicyDirection::kEgress, std::nullopt, flow).empty();
  const auto has_changed = [&](const auto& policy) {
    return last_written(policy->metadata, "spec") >= api::Time::from_unix(drop.last);
  };
  if (denying.empty() || (!is_certain && std::ranges::any_of(denying, has_changed))) return std::nullopt;
  const ObjectName policy = name_of(*denying.front());
  return as_note(
      caused_by(policy, trouble(fmt::format("NetworkPolicy {} of namespace {} {} connections from pod {} to port {} of "
                                            "a pod that you may not read, {}.",
                                            policy.name, policy.ns,
                                            is_certain ? "has dropped" : "or a policy of the receiver has dropped",
                                            pod.metadata.name, drop.reason, occurrences(drop)),
                                "If the pod needs them, add an egress rule with a namespaceSelector.")));
}

/// Only policies and receivers that the user may read are named. `reads_all` is whether `readable` has all pods.
std::optional<Explanation> judge_drop(Reader& reader, const corev1::Pod& pod, const RequestFailure& drop,
                                      const Objects<corev1::Pod>& readable, bool reads_all) {
  static const RE2 kPort(R"((\d+)/(TCP|UDP))");
  const auto found = std::ranges::find_if(readable, [&](const auto& each) {
    return !api::is_finished(*each) && !each->spec.host_network &&
           std::ranges::count(each->status.pod_ips, drop.target, &corev1::PodIP::ip) > 0;
  });
  const corev1::Pod nobody, *receiver = found == readable.end() ? nullptr : found->get();
  const auto address = IpAddress::parse(drop.target);
  Flow flow{receiver != nullptr ? *receiver : nobody, 0, ""};
  if (!address || !RE2::FullMatch(drop.reason, kPort, &flow.port, &flow.protocol)) return std::nullopt;
  if (receiver == nullptr && is_in_pod_network(reader, *address))
    return reads_all ? std::nullopt : judge_drop_to_hidden_pod(reader, pod, drop, flow);
  const auto denying = [&](const corev1::Pod& own, PolicyDirection direction, const Peer& peer) {
    return denying_policies(reader.policies(own.metadata.namespace_).value_or({}), own, direction, peer, flow);
  };
  Policies policies =
      denying(pod, PolicyDirection::kEgress,
              receiver != nullptr ? peer_of(reader, *receiver, address->is_ipv6()) : Peer{.address = drop.target});
  const bool is_egress = !policies.empty();
  if (!is_egress && receiver != nullptr)
    policies = denying(*receiver, PolicyDirection::kIngress, peer_of(reader, pod, address->is_ipv6()));
  if (policies.empty()) return std::nullopt;
  const ObjectName policy = name_of(*policies.front());
  return as_note(caused_by(
      policy,
      trouble(fmt::format("NetworkPolicy {} of namespace {} has dropped connections from pod {} to port {} of {}, {}.",
                          policy.name, policy.ns, pod.metadata.name, drop.reason,
                          receiver != nullptr ? "pod " + receiver->metadata.name : drop.target, occurrences(drop)),
              fmt::format("If the pod needs them, add an {} rule.", is_egress ? "egress" : "ingress"))));
}

std::optional<Explanation> judge_drops(Reader& reader, const corev1::Pod& pod) {
  const Evidence::Failures drops = sent_by(reader, pod, "policy");
  if (drops.empty()) return std::nullopt;
  auto readable = reader.pods("");
  const bool reads_all = readable.ok();
  if (!reads_all) readable = reader.pods(pod.metadata.namespace_).value_or({});
  for (const RequestFailure& drop : drops) {
    if (auto found = judge_drop(reader, pod, drop, *readable, reads_all)) return found;
  }
  return std::nullopt;
}

}  // namespace

bool has_recorded_failures(Reader& reader, const corev1::Pod& pod) {
  return !reader.evidence().refusals_of(pod).empty() || !sent_by(reader, pod, "dns").empty() ||
         !sent_by(reader, pod, "policy").empty() || !sent_by(reader, pod, "proxy").empty() ||
         !reader.evidence().of("memory", pod.metadata.uid).empty() || has_server_errors(reader, pod);
}

std::optional<Explanation> recorded_failure(Reader& reader, const corev1::Pod& pod) {
  std::optional<Explanation> worst, refused_call;
  for (const RequestFailure& each : reader.evidence().refusals_of(pod))
    keep_worse(worst, judge_refusal(reader, pod, each));
  for (const RequestFailure& each : sent_by(reader, pod, "proxy"))
    keep_worse(refused_call, judge_refused_call(reader, pod, each));
  combine(worst, std::move(refused_call));
  combine(worst, server_errors(reader, pod));
  combine(worst, killed_processes(reader, pod));
  combine(worst, judge_drops(reader, pod));
  combine(worst, judge_lookups(reader, pod));
  return worst;
}

void fetch_all_evidence(Reader& reader) {
  for (const auto& node : reader.nodes()) reader.evidence().fetch(node.get());
}

void fetch_evidence(Reader& reader, const Objects<corev1::Pod>& pods) {
  std::set<std::string> nodes;
  for (const auto& pod : pods) {
    if (!pod->status.pod_ips.empty()) nodes.insert(pod->spec.node_name);
  }
  for (const std::string& name : nodes) reader.evidence().fetch(reader.node(name));
  if (nodes.empty() || nodes.size() == reader.nodes().size()) return;
  const std::string& ns = pods.front()->metadata.namespace_;
  if (!reader.policies(ns).value_or({}).empty() ||
      !reader.list<api::networkingv1::Ingress, api::networkingv1::IngressList>(ns).value_or({}).empty())
    fetch_all_evidence(reader);
}

}  // namespace trireme::explain
