// Flow schemas and priority levels.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "api/codec.h"
#include "api/flow_defaults.h"
#include "api/names.h"
#include "api/types/flowcontrolv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"

namespace trireme::api::validation {
namespace {

using flowcontrolv1::FlowSchema;
using flowcontrolv1::PriorityLevelConfiguration;

constexpr std::string_view kExempt = "exempt";
/// What a request's hash offers to choose its queues by.
constexpr double kMaxHashBits = 60;
constexpr int32_t kMaxQueues = 10'000'000;

// Flow schemas

void check_flow_subject(const flowcontrolv1::Subject& subject, const Path& at, ErrorList& errors) {
  const Path account = at.child("serviceAccount");
  if (subject.kind == "ServiceAccount") {
    if (!subject.service_account) {
      errors.required(account, "serviceAccount is required when subject kind is 'ServiceAccount'");
    } else {
      const std::string& name = subject.service_account->name;
      const std::string& ns = subject.service_account->namespace_;
      if (name.empty()) {
        errors.required(account.child("name"));
      } else if (name != "*") {
        check_name(NameRule::kSubdomain, name, account.child("name"), errors);
      }
      if (ns.empty()) {
        errors.required(account.child("namespace"), "must specify namespace for service account");
      } else {
        check_name(NameRule::kLabel, ns, account.child("namespace"), errors);
      }
    }
  } else if (subject.kind == "User") {
    if (!subject.user) {
      errors.required(at.child("user"), "user is required when subject kind is 'User'");
    } else if (subject.user->name.empty()) {
      errors.required(at.child("user", "name"));
    }
  } else if (subject.kind == "Group") {
    if (!subject.group) {
      errors.required(at.child("group"), "group is required when subject kind is 'Group'");
    } else if (subject.group->name.empty()) {
      errors.required(at.child("group", "name"));
    }
  } else {
    return errors.not_supported(at.child("kind"), subject.kind, {"Group", "ServiceAccount", "User"});
  }
  if (subject.service_account && subject.kind != "ServiceAccount") {
    errors.forbidden(account, "serviceAccount is forbidden when subject kind is not 'ServiceAccount'");
  }
  if (subject.user && subject.kind != "User") {
    errors.forbidden(at.child("user"), "user is forbidden when subject kind is not 'User'");
  }
  if (subject.group && subject.kind != "Group") {
    errors.forbidden(at.child("group"), "group is forbidden when subject kind is not 'Group'");
  }
}

void check_verbs(const std::vector<std::string>& verbs, const Path& at, ErrorList& errors) {
  static constexpr std::string_view kVerbs[] = {"create", "delete", "deletecollection", "get",  "list",
                                                "patch",  "proxy",  "update",           "watch"};
  if (verbs.empty()) {
    errors.required(at, "verbs must contain at least one value");
  } else if (has_wildcard(verbs)) {
    if (verbs.size() > 1) errors.invalid(at, verbs, "if '*' is present, must not specify other verbs");
  } else if (!std::ranges::all_of(verbs, [](const std::string& verb) { return Supported(kVerbs).contains(verb); })) {
    errors.not_supported(at, verbs, kVerbs);
  }
}

/// What is wrong with a path such as `/healthz` or `/apis/*`; empty when nothing is.
std::string_view url_problem(std::string_view url) {
  if (url.empty()) return "must not be empty";
  if (url == "/") return {};
  if (!url.starts_with('/')) return "must start with slash";
  if (url.contains(' ')) return "must not contain white-space";
  if (url.contains("//")) return "must not contain double slash";
  const auto wildcards = std::ranges::count(url, '*');
  if (wildcards > 1 || (wildcards == 1 && !url.ends_with("/*"))) return "wildcard can only do suffix matching";
  return {};
}

void check_non_resource_rule(const flowcontrolv1::NonResourcePolicyRule& rule, const Path& at, ErrorList& errors) {
  check_verbs(rule.verbs, at.child("verbs"), errors);
  const Path path = at.child("nonResourceURLs");
  const auto& urls = rule.non_resource_urls;
  if (urls.empty()) return errors.required(path, "nonResourceURLs must contain at least one value");
  if (has_wildcard(urls)) {
    if (urls.size() > 1) errors.invalid(path, urls, "if '*' is present, must not specify other non-resource URLs");
    return;
  }
  for (size_t i = 0; i < urls.size(); ++i) {
    if (const std::string_view problem = url_problem(urls[i]); !problem.empty()) {
      errors.invalid(path.index(i), urls[i], problem);
    }
  }
}

void check_resource_rule(const flowcontrolv1::ResourcePolicyRule& rule, const Path& at, ErrorList& errors) {
  check_verbs(rule.verbs, at.child("verbs"), errors);
  auto check_list = [&](const std::vector<std::string>& list, std::string_view field, std::string_view missing,
                        std::string_view others) {
    if (list.empty()) {
      errors.required(at.child(field), missing);
    } else if (list.size() > 1 && has_wildcard(list)) {
      errors.invalid(at.child(field), list, fmt::format("if '*' is present, must not specify other {}", others));
    }
  };
  check_list(rule.api_groups, "apiGroups", "resource rules must supply at least one api group", "api groups");
  check_list(rule.resources, "resources", "resource rules must supply at least one resource", "resources");
  const Path namespaces = at.child("namespaces");
  if (rule.namespaces.empty() && !rule.cluster_scope) {
    errors.required(namespaces, "resource rules that are not cluster scoped must supply at least one namespace");
  } else if (has_wildcard(rule.namespaces)) {
    if (rule.namespaces.size() > 1) {
      errors.invalid(namespaces, rule.namespaces, "if '*' is present, must not specify other namespaces");
    }
  } else {
    for (size_t i = 0; i < rule.namespaces.size(); ++i) {
      for (const std::string& problem : name_problems(NameRule::kLabel, rule.namespaces[i])) {
        errors.invalid(namespaces.index(i), rule.namespaces[i],
                       "each member of this list must be '*' or a DNS-1123 label; " + problem);
      }
    }
  }
}

template <typename Object>
void check_fixed_spec(const Object& object, std::vector<Object> (*defaults)(), ErrorList& errors) {
  const std::string& name = object.metadata.name;
  if (!flowcontrolv1::is_mandatory(name)) return;
  for (Object& fixed : defaults()) {
    if (fixed.metadata.name != name) continue;
    std::string_view exception;
    if constexpr (requires { fixed.spec.exempt; }) {
      if (name == kExempt) {
        fixed.spec.exempt = object.spec.exempt;
        exception = " except the 'spec.exempt' field";
      }
    }
    if (semantic_equal(object.spec, fixed.spec)) return;
    errors.invalid(Path("spec"), shown_json(object.spec),
                   fmt::format("spec of '{}'{} must equal the fixed value", name, exception));
  }
}

void flow_schema_create(const FlowSchema& object, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_fixed_spec(object, flowcontrolv1::default_schemas, errors);
  const Path precedence = at.child("matchingPrecedence");
  if (spec.matching_precedence <= 0) errors.invalid(precedence, spec.matching_precedence, "must be a positive value");
  if (spec.matching_precedence > 10000) {
    errors.invalid(precedence, spec.matching_precedence, "must not be greater than 10000");
  }
  if (spec.matching_precedence == 1 && object.metadata.name != kExempt) {
    errors.invalid(precedence, spec.matching_precedence,
                   "only the schema named 'exempt' may have matchingPrecedence 1");
  }
  if (spec.distinguisher_method) {
    check_listed(spec.distinguisher_method->type, {"ByNamespace", "ByUser"}, at.child("distinguisherMethod", "type"),
                 errors);
  }
  const Path level = at.child("priorityLevelConfiguration", "name");
  if (spec.priority_level_configuration.name.empty()) {
    errors.required(level, "must reference a priority level");
  } else {
    check_name(NameRule::kSubdomain, spec.priority_level_configuration.name, level, errors);
  }
  for (size_t i = 0; i < spec.rules.size(); ++i) {
    const Path path = at.child("rules").index(i);
    const auto& rule = spec.rules[i];
    if (rule.subjects.empty()) errors.required(path.child("subjects"), "subjects must contain at least one value");
    for (size_t s = 0; s < rule.subjects.size(); ++s) {
      check_flow_subject(rule.subjects[s], path.child("subjects").index(s), errors);
    }
    if (rule.resource_rules.empty() && rule.non_resource_rules.empty()) {
      errors.required(path, "at least one of resourceRules and nonResourceRules has to be non-empty");
    }
    for (size_t r = 0; r < rule.resource_rules.size(); ++r) {
      check_resource_rule(rule.resource_rules[r], path.child("resourceRules").index(r), errors);
    }
    for (size_t r = 0; r < rule.non_resource_rules.size(); ++r) {
      check_non_resource_rule(rule.non_resource_rules[r], path.child("nonResourceRules").index(r), errors);
    }
  }
}

void flow_schema_update(const FlowSchema& updated, const FlowSchema& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  flow_schema_create(updated, errors);
}

/// The conditions of either kind's status.
template <typename Object>
void flow_control_status(const Object& updated, const Object& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  std::set<std::string_view> types;
  for (size_t i = 0; i < updated.status.conditions.size(); ++i) {
    const std::string& type = updated.status.conditions[i].type;
    const Path at = Path("status.conditions").index(i).child("type");
    if (!types.insert(type).second) errors.duplicate(at, type);
    if (type.empty()) errors.required(at);
  }
}

// Priority levels

void check_queuing(const flowcontrolv1::QueuingConfiguration& queuing, const Path& at, ErrorList& errors) {
  constexpr std::string_view kPositive = "must be positive";
  const int32_t queues = queuing.queues;
  const int32_t hand = queuing.hand_size;
  if (queuing.queue_length_limit <= 0) {
    errors.invalid(at.child("queueLengthLimit"), queuing.queue_length_limit, kPositive);
  }
  if (queues <= 0) {
    errors.invalid(at.child("queues"), queues, kPositive);
  } else if (queues > kMaxQueues) {
    errors.invalid(at.child("queues"), queues, fmt::format("must not be greater than {}", kMaxQueues));
  }
  const Path hand_size = at.child("handSize");
  if (hand <= 0) return errors.invalid(hand_size, hand, kPositive);
  if (hand > queues) {
    return errors.invalid(hand_size, hand, fmt::format("should not be greater than queues ({})", queues));
  }
  // Shuffle sharding takes so many bits of the hash to choose `hand` of the queues.
  if (std::ceil(std::log2(queues) * hand) > kMaxHashBits) {
    errors.invalid(hand_size, hand,
                   fmt::format("required entropy bits of deckSize {} and handSize {} should not be greater than {}",
                               queues, hand, kMaxHashBits));
  }
}

void check_lendable(const std::optional<int32_t>& percent, const Path& at, ErrorList& errors) {
  if (percent && (*percent < 0 || *percent > 100)) {
    errors.invalid(at.child("lendablePercent"), *percent, "must be between 0 and 100, inclusive");
  }
}

void check_shares(const std::optional<int32_t>& shares, const Path& at, ErrorList& errors) {
  if (shares.value_or(0) < 0) {
    errors.invalid(at.child("nominalConcurrencyShares"), *shares, "must be a non-negative integer");
  }
}

void check_limited(const flowcontrolv1::LimitedPriorityLevelConfiguration& limited, const Path& at, ErrorList& errors) {
  check_shares(limited.nominal_concurrency_shares, at, errors);
  const Path response = at.child("limitResponse");
  const auto& queuing = limited.limit_response.queuing;
  if (limited.limit_response.type == "Queue") {
    if (queuing) {
      check_queuing(*queuing, response.child("queuing"), errors);
    } else {
      errors.required(response.child("queuing"), "must not be empty if limited.limitResponse.type is Limited");
    }
  } else if (limited.limit_response.type == "Reject") {
    if (queuing) {
      errors.forbidden(response.child("queuing"), "must be nil if limited.limitResponse.type is not Limited");
    }
  } else if (limited.limit_response.type.empty() && errors.level().has(Feature::kRewordedErrors)) {
    errors.required(response.child("type"));
  } else {
    errors.not_supported(response.child("type"), limited.limit_response.type, {"Queue", "Reject"});
  }
  check_lendable(limited.lendable_percent, at, errors);
  if (limited.borrowing_limit_percent.value_or(0) < 0) {
    errors.invalid(at.child("borrowingLimitPercent"), *limited.borrowing_limit_percent,
                   "if specified, must be a non-negative integer");
  }
}

void priority_level_create(const PriorityLevelConfiguration& object, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_fixed_spec(object, flowcontrolv1::default_levels, errors);
  if ((object.metadata.name == kExempt) != (spec.type == "Exempt")) {
    errors.invalid(at.child("type"), spec.type, "must be 'Exempt' if and only if `name` is 'exempt'");
  }
  if (spec.type == "Exempt") {
    if (spec.limited) errors.forbidden(at.child("limited"), "must be nil if the type is not Limited");
    if (!spec.exempt) return;
    check_shares(spec.exempt->nominal_concurrency_shares, at.child("exempt"), errors);
    check_lendable(spec.exempt->lendable_percent, at.child("exempt"), errors);
  } else if (spec.type == "Limited") {
    if (spec.exempt) errors.forbidden(at.child("exempt"), "must be nil if the type is Limited");
    if (!spec.limited) return errors.required(at.child("limited"), "must not be empty when type is Limited");
    check_limited(*spec.limited, at.child("limited"), errors);
  } else if (spec.type.empty() && errors.level().has(Feature::kRewordedErrors)) {
    errors.required(at.child("type"));
  } else {
    errors.not_supported(at.child("type"), spec.type, {"Exempt", "Limited"});
  }
}

void priority_level_update(const PriorityLevelConfiguration& updated, const PriorityLevelConfiguration& old,
                           ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  priority_level_create(updated, errors);
}

}  // namespace

std::span<const KindRules> flow_control_rules() {
  static const KindRules kRules[] = {
      kind_rules<FlowSchema, flow_schema_create, flow_schema_update, flow_control_status<FlowSchema>>(),
      kind_rules<PriorityLevelConfiguration, priority_level_create, priority_level_update,
                 flow_control_status<PriorityLevelConfiguration>>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
