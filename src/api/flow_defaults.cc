#include "api/flow_defaults.h"

#include "base/text.h"

namespace trireme::api::flowcontrolv1 {
namespace {

/// A level without queues rejects excess requests.
struct DefaultLevel {
  std::string_view name;
  int32_t shares, lendable_percent, queues, hand_size;
};
constexpr DefaultLevel kDefaultLevels[] = {
    {"catch-all", 5, 0, 0, 0},         {"global-default", 20, 50, 128, 6}, {"leader-election", 10, 0, 16, 4},
    {"node-high", 40, 25, 64, 6},      {"system", 30, 33, 64, 6},          {"workload-high", 40, 50, 128, 6},
    {"workload-low", 100, 90, 128, 6},
};

struct DefaultSchema {
  std::string_view name, level;
  int32_t precedence;
  std::string_view distinguisher;
  std::string_view subjects;  ///< "User:NAME", "Group:NAME" or "ServiceAccount:NAMESPACE".
};
constexpr std::string_view kEverybody = "Group:system:unauthenticated, Group:system:authenticated";
constexpr DefaultSchema kDefaultSchemas[] = {
    {"exempt", "exempt", 1, "", "Group:system:masters"},
    {"probes", "exempt", 2, "", kEverybody},
    {"system-leader-election", "leader-election", 100, "ByUser",
     "User:system:kube-controller-manager, User:system:kube-scheduler, ServiceAccount:kube-system"},
    {"system-node-high", "node-high", 400, "ByUser", "Group:system:nodes"},
    {"system-nodes", "system", 500, "ByUser", "Group:system:nodes"},
    {"kube-controller-manager", "workload-high", 800, "ByNamespace", "User:system:kube-controller-manager"},
    {"kube-scheduler", "workload-high", 800, "ByNamespace", "User:system:kube-scheduler"},
    {"kube-system-service-accounts", "workload-high", 900, "ByNamespace", "ServiceAccount:kube-system"},
    {"service-accounts", "workload-low", 9000, "ByUser", "Group:system:serviceaccounts"},
    {"global-default", "global-default", 9900, "ByUser", kEverybody},
    {"catch-all", "catch-all", 10000, "ByUser", kEverybody},
};

Subject subject_of(std::string_view text) {
  Subject subject;
  subject.kind = text.substr(0, text.find(':'));
  const std::string_view name = text.substr(subject.kind.size() + 1);
  if (subject.kind == "User") subject.user.ensure().name = name;
  if (subject.kind == "Group") subject.group.ensure().name = name;
  if (subject.kind == "ServiceAccount") {
    subject.service_account.ensure().namespace_ = name;
    subject.service_account->name = "*";
  }
  return subject;
}

void add_requests(std::string_view schema, PolicyRulesWithSubjects& rule) {
  using Words = std::vector<std::string>;
  const auto add_resources = [&](Words verbs, const char* group, Words resources, bool cluster_scope) {
    ResourcePolicyRule& added = rule.resource_rules.emplace_back();
    added.verbs = std::move(verbs);
    added.api_groups = {group};
    added.resources = std::move(resources);
    added.cluster_scope = cluster_scope;
    added.namespaces = {"*"};
  };
  const auto add_paths = [&](const char* verb, Words paths) {
    rule.non_resource_rules.emplace_back().verbs = {verb};
    rule.non_resource_rules.back().non_resource_urls = std::move(paths);
  };
  if (schema == "probes") return add_paths("get", {"/healthz", "/readyz", "/livez"});
  if (schema == "system-leader-election")
    return add_resources({"get", "create", "update"}, "coordination.k8s.io", {"leases"}, false);
  if (schema == "system-node-high") {
    add_resources({"*"}, "", {"nodes", "nodes/status"}, true);
    return add_resources({"*"}, "coordination.k8s.io", {"leases"}, false);
  }
  add_resources({"*"}, "*", {"*"}, true);
  add_paths("*", {"*"});
}

template <typename T>
T& add_named(std::vector<T>& all, std::string_view name) {
  T& added = all.emplace_back();
  added.metadata.name = name;
  added.metadata.annotations[std::string(kAutoUpdate)] = "true";
  return added;
}

}  // namespace

std::vector<FlowSchema> default_schemas() {
  std::vector<FlowSchema> schemas;
  for (const DefaultSchema& each : kDefaultSchemas) {
    FlowSchemaSpec& spec = add_named(schemas, each.name).spec;
    spec.priority_level_configuration.name = each.level;
    spec.matching_precedence = each.precedence;
    if (!each.distinguisher.empty()) spec.distinguisher_method.ensure().type = each.distinguisher;
    PolicyRulesWithSubjects& rule = spec.rules.emplace_back();
    for (const std::string_view subject : split_list(each.subjects)) rule.subjects.push_back(subject_of(subject));
    add_requests(each.name, rule);
  }
  return schemas;
}

std::vector<PriorityLevelConfiguration> default_levels() {
  constexpr int32_t kQueueLength = 50;
  std::vector<PriorityLevelConfiguration> levels;
  PriorityLevelConfigurationSpec& exempt = add_named(levels, "exempt").spec;
  exempt.type = "Exempt";
  exempt.exempt.ensure().nominal_concurrency_shares = 0;
  exempt.exempt->lendable_percent = 0;
  for (const DefaultLevel& each : kDefaultLevels) {
    PriorityLevelConfigurationSpec& spec = add_named(levels, each.name).spec;
    spec.type = "Limited";
    spec.limited.ensure().nominal_concurrency_shares = each.shares;
    spec.limited->lendable_percent = each.lendable_percent;
    spec.limited->limit_response.type = each.queues > 0 ? "Queue" : "Reject";
    if (each.queues == 0) continue;
    QueuingConfiguration& queuing = spec.limited->limit_response.queuing.ensure();
    queuing.queues = each.queues;
    queuing.hand_size = each.hand_size;
    queuing.queue_length_limit = kQueueLength;
  }
  return levels;
}

}  // namespace trireme::api::flowcontrolv1
