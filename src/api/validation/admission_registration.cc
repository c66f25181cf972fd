// Admission webhooks and ValidatingAdmissionPolicies. Expressions in CEL are compiled where they are evaluated.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/types/admissionregistrationv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"
#include "api/validation/webhook_client.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

namespace admission = admissionregistrationv1;

// Rules

/// "RESOURCE", "RESOURCE/SUBRESOURCE", and "*" for either. A resource may not be named where a wildcard covers it.
void check_rule_resources(const std::vector<std::string>& resources, const Path& at, ErrorList& errors) {
  if (resources.empty()) errors.required(at);
  std::set<std::string_view> whole;     // RESOURCE of "RESOURCE/*"
  std::set<std::string_view> anywhere;  // SUBRESOURCE of "*/SUBRESOURCE"
  bool last_is_plain = false;           // As upstream: the last one without a subresource decides.
  for (size_t i = 0; i < resources.size(); ++i) {
    const std::string_view given = resources[i];
    if (given.empty()) {
      errors.required(at.index(i));
      continue;
    }
    const size_t slash = given.find('/');
    if (slash == std::string_view::npos) {
      last_is_plain = given != "*";
      continue;
    }
    const std::string_view resource = given.substr(0, slash);
    const std::string_view subresource = given.substr(slash + 1);
    if (whole.contains(resource)) {
      errors.invalid(at.index(i), given, fmt::format("if '{}/*' is present, must not specify {}", resource, given));
    }
    if (anywhere.contains(subresource)) {
      errors.invalid(at.index(i), given, fmt::format("if '*/{}' is present, must not specify {}", subresource, given));
    }
    if (subresource == "*") whole.insert(resource);
    if (resource == "*") anywhere.insert(subresource);
  }
  if (resources.size() > 1 && std::ranges::find(resources, "*/*") != resources.end()) {
    errors.invalid(at, resources, "if '*/*' is present, must not specify other resources");
  }
  if (has_wildcard(resources) && last_is_plain) {
    errors.invalid(at, resources, "if '*' is present, must not specify other resources without subresources");
  }
}

void check_rule(const admission::RuleWithOperations& rule, const Path& at, ErrorList& errors) {
  const auto check_wildcard = [&](const std::vector<std::string>& list, std::string_view field, std::string_view what) {
    if (list.empty()) errors.required(at.child(field));
    if (list.size() < 2 || !has_wildcard(list)) return;
    errors.invalid(at.child(field), list, fmt::format("if '*' is present, must not specify other {}", what));
  };
  check_wildcard(rule.operations, "operations", "operations");
  for (size_t i = 0; i < rule.operations.size(); ++i) {
    check_listed(rule.operations[i], {"*", "CONNECT", "CREATE", "DELETE", "UPDATE"}, at.child("operations").index(i),
                 errors);
  }
  check_wildcard(rule.rule.api_groups, "apiGroups", "API groups");
  check_wildcard(rule.rule.api_versions, "apiVersions", "API versions");
  for (size_t i = 0; i < rule.rule.api_versions.size(); ++i) {
    if (rule.rule.api_versions[i].empty()) errors.required(at.child("apiVersions").index(i));
  }
  check_rule_resources(rule.rule.resources, at.child("resources"), errors);
  if (rule.rule.scope) check_listed(*rule.rule.scope, {"*", "Cluster", "Namespaced"}, at.child("scope"), errors);
}

void check_conditions(const std::vector<admission::MatchCondition>& conditions, const Path& at, ErrorList& errors) {
  constexpr size_t kMost = 64;
  if (conditions.size() > kMost) errors.too_many(at, conditions.size(), kMost);
  std::set<std::string_view> names;
  for (size_t i = 0; i < conditions.size(); ++i) {
    const std::string& name = conditions[i].name;
    const Path name_at = at.index(i).child("name");
    if (trimmed(conditions[i].expression).empty()) errors.required(at.index(i).child("expression"));
    if (name.empty()) {
      errors.required(name_at);
      continue;
    }
    check_qualified_name(name, name_at, errors);
    if (!names.insert(name).second) errors.duplicate(name_at, name);
  }
}

template <typename T>
bool same_items(const std::vector<T>& a, const std::vector<T>& b) {
  return std::ranges::equal(a, b, [](const T& x, const T& y) { return semantic_equal(x, y); });
}

// Webhooks

constexpr std::string_view kWithoutSideEffects[] = {"None", "NoneOnDryRun"};

/// Rules that came later than the first configurations: one that already breaks a rule may still do so.
struct LaterRules {
  bool known_versions = true;
  bool no_side_effects = true;
  bool unique_names = true;
  bool conditions = true;
};

template <typename Webhook>
LaterRules rules_kept_by(const std::vector<Webhook>& old, const std::vector<Webhook>& updated) {
  LaterRules rules;
  std::set<std::string_view> names;
  for (const Webhook& hook : old) {
    if (!hook.admission_review_versions.empty() && !knows_review_version(hook.admission_review_versions)) {
      rules.known_versions = false;
    }
    if (!hook.side_effects || !Supported(kWithoutSideEffects).contains(*hook.side_effects)) {
      rules.no_side_effects = false;
    }
    if (!names.insert(hook.name).second) rules.unique_names = false;
  }
  rules.conditions = !std::ranges::equal(old, updated, [](const Webhook& a, const Webhook& b) {
    return same_items(a.match_conditions, b.match_conditions);
  });
  return rules;
}

/// The name of a webhook: a domain of three segments or more.
void check_webhook_name(const std::string& name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at);
  const auto problems = name_problems(NameRule::kSubdomain, name);
  if (!problems.empty()) return errors.invalid(at, name, join_texts(problems, ","));
  if (std::ranges::count(name, '.') < 2) {
    errors.invalid(at, name, "should be a domain with at least three segments separated by dots");
  }
}

/// A ValidatingWebhook or a MutatingWebhook.
template <typename Webhook>
void check_webhook(const Webhook& hook, const LaterRules& rules, const Path& at, ErrorList& errors) {
  check_webhook_name(hook.name, at.child("name"), errors);
  for (size_t i = 0; i < hook.rules.size(); ++i) check_rule(hook.rules[i], at.child("rules").index(i), errors);
  const auto check_option = [&](const Box<std::string>& value, std::string_view field, Supported supported) {
    if (value) check_listed(*value, supported, at.child(field), errors);
  };
  check_option(hook.failure_policy, "failurePolicy", {"Fail", "Ignore"});
  check_option(hook.match_policy, "matchPolicy", {"Equivalent", "Exact"});
  if (!hook.side_effects) {
    errors.required(at.child("sideEffects"), rules.no_side_effects
                                                 ? "must specify one of None, NoneOnDryRun"
                                                 : "must specify one of None, NoneOnDryRun, Some, Unknown");
  } else if (rules.no_side_effects) {
    check_option(hook.side_effects, "sideEffects", kWithoutSideEffects);
  } else {
    check_option(hook.side_effects, "sideEffects", {"None", "NoneOnDryRun", "Some", "Unknown"});
  }
  if (hook.timeout_seconds && (*hook.timeout_seconds < 1 || *hook.timeout_seconds > 30)) {
    errors.invalid(at.child("timeoutSeconds"), *hook.timeout_seconds,
                   "the timeout value must be between 1 and 30 seconds");
  }
  if (hook.namespace_selector) check_selector(*hook.namespace_selector, at.child("namespaceSelector"), errors);
  if (hook.object_selector) check_selector(*hook.object_selector, at.child("objectSelector"), errors);
  if constexpr (requires { hook.reinvocation_policy; }) {
    check_option(hook.reinvocation_policy, "reinvocationPolicy", {"IfNeeded", "Never"});
  }
  const Path client = at.child("clientConfig");
  if (hook.client_config.url.has_value() == hook.client_config.service.has_value()) {
    errors.required(client, "exactly one of url or service is required");
  } else if (hook.client_config.url) {
    check_url(*hook.client_config.url, client.child("url"), errors);
  } else {
    check_service_reference(*hook.client_config.service, client.child("service"), errors);
  }
  if (rules.conditions) check_conditions(hook.match_conditions, at.child("matchConditions"), errors);
}

template <typename Configuration>
void check_webhooks(const Configuration& object, const LaterRules& rules, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors, ShortFinalizers::kAny);
  std::set<std::string_view> names;
  for (size_t i = 0; i < object.webhooks.size(); ++i) {
    const auto& hook = object.webhooks[i];
    const Path at = Path("webhooks").index(i);
    check_webhook(hook, rules, at, errors);
    check_review_versions(hook.admission_review_versions, rules.known_versions, at.child("admissionReviewVersions"),
                          errors);
    if (rules.unique_names && !hook.name.empty() && !names.insert(hook.name).second) {
      errors.duplicate(at.child("name"), hook.name);
    }
  }
}

template <typename Configuration>
void webhooks_create(const Configuration& object, ErrorList& errors) {
  check_webhooks(object, {}, errors);
}

template <typename Configuration>
void webhooks_update(const Configuration& updated, const Configuration& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  check_webhooks(updated, rules_kept_by(old.webhooks, updated.webhooks), errors);
}

// Policies

void check_match_resources(const admission::MatchResources& match, const Path& at, ErrorList& errors) {
  if (!match.match_policy) {
    errors.required(at.child("matchPolicy"));
  } else {
    check_listed(*match.match_policy, {"Equivalent", "Exact"}, at.child("matchPolicy"), errors);
  }
  if (match.namespace_selector) check_selector(*match.namespace_selector, at.child("namespaceSelector"), errors);
  if (match.object_selector) check_selector(*match.object_selector, at.child("objectSelector"), errors);
  const auto check_rules = [&](const std::vector<admission::NamedRuleWithOperations>& rules, const Path& list) {
    for (size_t i = 0; i < rules.size(); ++i) {
      const Path names = list.index(i).child("resourceNames");
      std::set<std::string_view> seen;
      for (size_t j = 0; j < rules[i].resource_names.size(); ++j) {
        const std::string& name = rules[i].resource_names[j];
        errors.invalid_each(names.index(j), name, name_problems(NameRule::kPathSegment, name));
        if (!seen.insert(name).second) errors.duplicate(names.index(j), name);
      }
      check_rule(rules[i].rule_with_operations, list.index(i), errors);
    }
  };
  check_rules(match.resource_rules, at.child("resourceRules"));
  check_rules(match.exclude_resource_rules, at.child("excludeResourceRules"));
}

void check_param_kind(const admission::ParamKind& kind, const Path& at, ErrorList& errors) {
  const auto check = [&](NameRule rule, std::string_view checked, std::string_view shown, const Path& where,
                         std::string_view start) {
    const auto problems = name_problems(rule, checked);
    if (!problems.empty()) errors.invalid(where, shown, fmt::format("{}{}", start, join_texts(problems, ",")));
  };
  const Path version_at = at.child("apiVersion");
  const std::string& api_version = kind.api_version;
  const size_t slash = api_version.find('/');
  if (api_version.empty()) {
    errors.required(version_at);
  } else if (slash != std::string::npos && api_version.find('/', slash + 1) != std::string::npos) {
    errors.invalid(version_at, api_version, "unexpected GroupVersion string: " + api_version);
  } else {
    const std::string group = slash == std::string::npos ? "" : api_version.substr(0, slash);
    const std::string version = slash == std::string::npos ? api_version : api_version.substr(slash + 1);
    if (!group.empty()) check(NameRule::kSubdomain, group, group, version_at, "");
    if (version.empty()) {
      errors.invalid(version_at, api_version, "version must be specified");
    } else {
      check(NameRule::kLabel1035, version, version, version_at, "");
    }
  }
  if (kind.kind.empty()) return errors.required(at.child("kind"));
  check(NameRule::kLabel1035, lowered(kind.kind), kind.kind, at.child("kind"),
        "may have mixed case, but should otherwise match: ");
}

void check_param_ref(const admission::ParamRef& reference, const Path& at, ErrorList& errors) {
  constexpr std::string_view kBoth = "name and selector are mutually exclusive";
  const bool both = !reference.name.empty() && reference.selector;
  if (!reference.name.empty()) {
    errors.invalid_each(at.child("name"), reference.name, name_problems(NameRule::kPathSegment, reference.name));
    if (both) errors.forbidden(at.child("name"), kBoth);
  }
  if (reference.selector) {
    check_selector(*reference.selector, at.child("selector"), errors);
    if (both) errors.forbidden(at.child("selector"), kBoth);
  }
  if (reference.name.empty() && !reference.selector) {
    errors.required(at, "one of name or selector must be specified");
  }
  errors.check_enum(at.child("parameterNotFoundAction"),
                    reference.parameter_not_found_action ? *reference.parameter_not_found_action : std::string(),
                    {"Deny", "Allow"});
}

/// `[A-Za-z_][A-Za-z0-9_]*`, except CEL's reserved words.
bool is_cel_identifier(std::string_view name) {
  static constexpr std::string_view kReserved[] = {
      "as",  "break", "const", "continue", "else",      "false",  "for",  "function", "if",   "import", "in",
      "let", "loop",  "null",  "package",  "namespace", "return", "true", "var",      "void", "while"};
  const auto in_name = [](char c) {
    return is_digit(c) || c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  };
  return !name.empty() && !is_digit(name[0]) && std::ranges::all_of(name, in_name) &&
         !Supported(kReserved).contains(name);
}

void check_variables(const std::vector<admission::Variable>& variables, const Path& at, ErrorList& errors) {
  for (size_t i = 0; i < variables.size(); ++i) {
    const std::string& name = variables[i].name;
    if (trimmed(name).empty()) {
      errors.required(at.index(i).child("name"), "name is not specified");
    } else if (!is_cel_identifier(name)) {
      errors.invalid(at.index(i).child("name"), name, "must be a valid CEL identifier");
    }
    if (trimmed(variables[i].expression).empty()) {
      errors.required(at.index(i).child("expression"), "expression is not specified");
    }
  }
}

/// In audit logs their keys follow the policy's name.
void check_audit_annotations(const std::string& policy, const std::vector<admission::AuditAnnotation>& annotations,
                             const Path& at, ErrorList& errors) {
  constexpr size_t kMost = 20;
  constexpr size_t kMostBytes = 5 * 1024;
  if (annotations.size() > kMost) {
    errors.invalid(at, shown_json(annotations), fmt::format("must not have more than {} auditAnnotations", kMost));
  }
  std::set<std::string_view> seen;
  for (size_t i = 0; i < annotations.size(); ++i) {
    const std::string& key = annotations[i].key;
    const Path key_at = at.index(i).child("key");
    if (policy.empty()) {
      errors.invalid(key_at, key, "requires metadata.name be non-empty");
    } else {
      check_qualified_name(fmt::format("{}/{}", policy, key), key_at, errors);
    }
    const std::string_view expression = trimmed(annotations[i].value_expression);
    if (expression.empty()) {
      errors.required(at.index(i).child("valueExpression"), "valueExpression is not specified");
    } else if (expression.size() > kMostBytes) {
      errors.required(at.index(i).child("valueExpression"),
                      fmt::format("must not exceed {} bytes in length", kMostBytes));
    }
    if (!seen.insert(key).second) errors.duplicate(key_at, key);
  }
}

void check_validation(const admission::Validation& validation, const Path& at, ErrorList& errors) {
  if (trimmed(validation.expression).empty()) errors.required(at.child("expression"), "expression is not specified");
  const auto check_text = [&](const std::string& text, std::string_view field, std::string_view why) {
    if (!text.empty() && trimmed(text).empty()) errors.invalid(at.child(field), text, why);
  };
  check_text(validation.message_expression, "messageExpression", "must be non-empty if specified");
  check_text(validation.message, "message", "must be non-empty if specified");
  if (trimmed(validation.message).find_first_of("\r\n") != std::string_view::npos) {
    errors.invalid(at.child("message"), validation.message, "must not contain line breaks");
  }
  if (validation.reason) {
    check_listed(*validation.reason, {"Forbidden", "Invalid", "RequestEntityTooLarge"}, at.child("reason"), errors);
  }
}

/// What validating and mutating policies share. `conditions`: whether those of the match are checked, too.
template <typename Policy>
void check_policy_frame(const Policy& object, bool conditions, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors, ShortFinalizers::kAny);
  if (!spec.failure_policy) {
    errors.required(at.child("failurePolicy"));
  } else {
    check_listed(*spec.failure_policy, {"Fail", "Ignore"}, at.child("failurePolicy"), errors);
  }
  if (spec.param_kind) check_param_kind(*spec.param_kind, at.child("paramKind"), errors);
  if (!spec.match_constraints) {
    errors.required(at.child("matchConstraints"));
  } else {
    check_match_resources(*spec.match_constraints, at.child("matchConstraints"), errors);
    if (spec.match_constraints->resource_rules.empty()) errors.required(at.child("matchConstraints", "resourceRules"));
  }
  if (conditions) check_conditions(spec.match_conditions, at.child("matchConditions"), errors);
  check_variables(spec.variables, at.child("variables"), errors);
}

void check_policy(const admission::ValidatingAdmissionPolicy& object, bool conditions, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_policy_frame(object, conditions, errors);
  if (spec.validations.empty() && spec.audit_annotations.empty()) {
    constexpr std::string_view kEither = "validations or auditAnnotations must contain at least one item";
    errors.required(at.child("validations"), kEither);
    errors.required(at.child("auditAnnotations"), kEither);
  }
  for (size_t i = 0; i < spec.validations.size(); ++i) {
    check_validation(spec.validations[i], at.child("validations").index(i), errors);
  }
  check_audit_annotations(object.metadata.name, spec.audit_annotations, at.child("auditAnnotations"), errors);
}

/// A deletion has no object to change.
void check_mutated_operations(const Box<admission::MatchResources>& match, const Path& at, ErrorList& errors) {
  if (!match) return;
  for (const auto& rule : match->resource_rules) {
    for (const std::string& operation : rule.rule_with_operations.operations) {
      check_listed(operation, {"*", "CONNECT", "CREATE", "UPDATE"}, at.child("resourceRules", "operations"), errors);
    }
  }
}

void check_mutation(const admission::Mutation& mutation, const Path& at, ErrorList& errors) {
  const size_t earlier = errors.size();
  errors.check_enum(at.child("patchType"), mutation.patch_type, {"ApplyConfiguration", "JSONPatch"});
  if (errors.size() > earlier) return;
  const auto check_member = [&](const auto& patch, std::string_view field, std::string_view type) {
    if (type != mutation.patch_type) {
      if (patch)
        errors.invalid(at.child(field), fmt::format("{{{}}}", field),
                       "must not be specified when patchType is " + mutation.patch_type);
    } else if (!patch) {
      errors.required(at.child(field), "must be specified when patchType is " + mutation.patch_type);
    } else if (trimmed(patch->expression).empty()) {
      errors.required(at.child(field, "expression"));
    }
  };
  check_member(mutation.json_patch, "jsonPatch", admission::kPatchTypeJSONPatch);
  check_member(mutation.apply_configuration, "applyConfiguration", admission::kPatchTypeApplyConfiguration);
}

void check_policy(const admission::MutatingAdmissionPolicy& object, bool conditions, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_policy_frame(object, conditions, errors);
  check_mutated_operations(spec.match_constraints, at.child("matchConstraints"), errors);
  if (spec.mutations.empty()) errors.required(at.child("mutations"), "mutations must contain at least one item");
  for (size_t i = 0; i < spec.mutations.size(); ++i)
    check_mutation(spec.mutations[i], at.child("mutations").index(i), errors);
  errors.check_enum(at.child("reinvocationPolicy"), spec.reinvocation_policy, {"IfNeeded", "Never"});
}

template <typename Policy>
void policy_create(const Policy& object, ErrorList& errors) {
  check_policy(object, true, errors);
}

template <typename Policy>
void policy_update(const Policy& updated, const Policy& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  check_policy(updated, !same_items(updated.spec.match_conditions, old.spec.match_conditions), errors);
}

void policy_status(const admission::ValidatingAdmissionPolicy& updated, const admission::ValidatingAdmissionPolicy& old,
                   ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  const Path at("status");
  if (updated.status.type_checking) {
    const auto& warnings = updated.status.type_checking->expression_warnings;
    for (size_t i = 0; i < warnings.size(); ++i) {
      const Path path = at.child("typeChecking", "expressionWarnings").index(i);
      if (warnings[i].warning.empty()) errors.required(path.child("warning"));
      if (trimmed(warnings[i].field_ref).empty()) errors.required(path.child("fieldRef"));
    }
  }
  check_condition_list(updated.status.conditions, at.child("conditions"), errors);
}

template <typename Binding>
void check_binding_frame(const Binding& object, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors, ShortFinalizers::kAny);
  if (spec.policy_name.empty()) {
    errors.required(at.child("policyName"));
  } else {
    check_name(NameRule::kSubdomain, spec.policy_name, at.child("policyName"), errors);
  }
  if (spec.param_ref) check_param_ref(*spec.param_ref, at.child("paramRef"), errors);
  if (spec.match_resources) check_match_resources(*spec.match_resources, at.child("matchResources"), errors);
}

void policy_binding_create(const admission::MutatingAdmissionPolicyBinding& object, ErrorList& errors) {
  check_binding_frame(object, errors);
  check_mutated_operations(object.spec.match_resources, Path("spec.matchResources"), errors);
}

void policy_binding_create(const admission::ValidatingAdmissionPolicyBinding& object, ErrorList& errors) {
  const auto& spec = object.spec;
  check_binding_frame(object, errors);
  const Path actions("spec.validationActions");
  std::set<std::string_view> seen;
  for (size_t i = 0; i < spec.validation_actions.size(); ++i) {
    const std::string& action = spec.validation_actions[i];
    check_listed(action, {"Audit", "Deny", "Warn"}, actions.index(i), errors);
    if (!seen.insert(action).second) errors.duplicate(actions.index(i), action);
  }
  if (seen.count("Deny") > 0 && seen.count("Warn") > 0) {
    errors.invalid(actions, spec.validation_actions,
                   "must not contain both Deny and Warn (repeating the same validation failure information in the API "
                   "response and headers serves no purpose)");
  }
  if (seen.empty()) errors.required(actions, "at least one validation action is required");
}

template <typename Binding>
void policy_binding_update(const Binding& updated, const Binding& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  policy_binding_create(updated, errors);
}

}  // namespace

std::span<const KindRules> registration_rules() {
  using admission::MutatingWebhookConfiguration;
  using admission::ValidatingWebhookConfiguration;
  static const KindRules kRules[] = {
      kind_rules<ValidatingWebhookConfiguration, webhooks_create<ValidatingWebhookConfiguration>,
                 webhooks_update<ValidatingWebhookConfiguration>>(),
      kind_rules<MutatingWebhookConfiguration, webhooks_create<MutatingWebhookConfiguration>,
                 webhooks_update<MutatingWebhookConfiguration>>(),
      kind_rules<admission::ValidatingAdmissionPolicy, policy_create, policy_update, policy_status>(),
      kind_rules<admission::ValidatingAdmissionPolicyBinding, policy_binding_create, policy_binding_update>(),
      kind_rules<admission::MutatingAdmissionPolicy, policy_create, policy_update>(),
      kind_rules<admission::MutatingAdmissionPolicyBinding, policy_binding_create, policy_binding_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
