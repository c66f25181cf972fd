#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "api/conversion.h"
#include "api/status_convert.h"
#include "api/types/corev1.h"
#include "apiserver/admission/dynamic/expressions.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/extensions/conversion.h"
#include "apiserver/watch/derived.h"
#include "base/text.h"

namespace trireme::apiserver::admission {
namespace {

using PolicyObject = registration::ValidatingAdmissionPolicy;
using BindingObject = registration::ValidatingAdmissionPolicyBinding;

constexpr size_t kMaxMessageBytes = 5 * 1024;
constexpr size_t kMaxAnnotationBytes = 10 * 1024;

struct BoundTo {
  std::shared_ptr<const BindingObject> object;
  Matcher matcher;
};

struct CompiledPolicy {
  explicit CompiledPolicy(std::shared_ptr<const PolicyObject> policy)
      : object(std::move(policy)),
        matcher(object->spec.match_constraints.value_or(registration::MatchResources())),
        conditions(compile_conditions(object->spec.match_conditions)),
        fails_open(object->spec.failure_policy.value_or("") == registration::kIgnore) {
    for (const auto& each : object->spec.variables) variables.emplace_back(each.name, Program(each.expression));
    for (const auto& each : object->spec.validations) {
      validations.emplace_back(each.expression);
      messages.emplace_back(each.message_expression);
    }
    for (const auto& each : object->spec.audit_annotations) annotations.emplace_back(each.value_expression);
  }

  std::shared_ptr<const PolicyObject> object;
  Matcher matcher;
  std::vector<Program> conditions;
  bool fails_open;
  std::vector<std::pair<std::string, Program>> variables;
  std::vector<Program> validations;
  std::vector<Program> messages;
  std::vector<Program> annotations;
  std::vector<BoundTo> bindings;
};

/// Those that have a binding.
Result<std::vector<CompiledPolicy>> list_policies(Caches& caches) {
  TRY_ASSIGN(const auto policies, caches.list<PolicyObject>());
  TRY_ASSIGN(const auto bindings, caches.list<BindingObject>());
  std::vector<CompiledPolicy> compiled;
  for (const auto& policy : policies) {
    std::vector<BoundTo> own;
    for (const auto& binding : bindings) {
      if (binding->spec.policy_name != policy->metadata.name) continue;
      own.push_back({binding, Matcher(binding->spec.match_resources.value_or(registration::MatchResources()),
                                      /*all_without_rules=*/true)});
    }
    if (!own.empty()) compiled.emplace_back(policy).bindings = std::move(own);
  }
  return compiled;
}

/// The resource of a policy's parameters; `custom` is set for a custom one.
Result<const api::ResourceInfo*> find_parameter_kind(const registration::ParamKind& kind, const Attributes& attributes,
                                                     extensions::CustomVersionPointer& custom) {
  const api::ResourceInfo* built_in = api::find_kind(kind.api_version, kind.kind);
  if (built_in != nullptr && built_in->list_type != nullptr) return built_in;
  TRY_ASSIGN(const auto served, attributes.definitions->served());
  custom = served->find_kind(kind.api_version, kind.kind);
  if (custom) return custom->resource;
  const char* core = kind.api_version.find('/') == std::string::npos ? "/" : "";
  return Status::bad_request(fmt::format("failed to find resource referenced by paramKind: '{}{}, Kind={}'", core,
                                         kind.api_version, kind.kind));
}

/// One request's way through one policy.
class PolicyRun {
 public:
  PolicyRun(const CompiledPolicy& policy, const Attributes& attributes, Reviews& reviews, Caches& caches,
            authz::Authorizer& authorizer)
      : policy_(policy), attributes_(attributes), reviews_(reviews), caches_(caches), authorizer_(authorizer) {}

  /// The first denial.
  Status run() {
    if (const Status status = run_bindings(); !status.ok() && !policy_.fails_open) {
      deny(nullptr, "failed to configure policy: " + status.message());
    }
    for (const auto& [key, values] : annotations_) {
      attributes_.annotate(fmt::format("{}/{}", name(), key), fmt::format("{}", fmt::join(values, ", ")));
    }
    return denial_;
  }

 private:
  const std::string& name() const { return policy_.object->metadata.name; }

  Status run_bindings() {
    TRY_ASSIGN(const api::ResourceInfo* version, policy_.matcher.match(attributes_, caches_));
    if (version == nullptr) return {};
    if (const auto& kind = policy_.object->spec.param_kind) {
      TRY_ASSIGN(parameter_resource_, find_parameter_kind(*kind, attributes_, custom_parameters_));
    }
    if (!attributes_.ns.empty()) {
      TRY_ASSIGN(const auto ns, caches_.get(api::resource_of<api::corev1::Namespace>(), "", attributes_.ns));
      TRY_ASSIGN(namespace_, api::to_value(ns->object()));
    }
    for (const BoundTo& binding : policy_.bindings) {
      const Status status = run_binding(binding, *version);
      if (!status.ok() && !policy_.fails_open)
        deny(binding.object.get(), "failed to configure binding: " + status.message());
    }
    return {};
  }

  Status run_binding(const BoundTo& binding, const api::ResourceInfo& version) {
    TRY_ASSIGN(const api::ResourceInfo* matched, binding.matcher.match(attributes_, caches_));
    if (matched == nullptr) return {};
    TRY_ASSIGN(const auto parameters, parameters_of(*binding.object));
    TRY_ASSIGN(const Review* review, reviews_.in(version));
    for (const api::Value& each : parameters) {
      Evaluation evaluation(attributes_, *review, authorizer_);
      evaluation.define("params", each);
      evaluation.define("namespaceObject", namespace_);
      evaluate(*binding.object, evaluation);
    }
    return {};
  }

  Result<std::vector<CachedPointer>> find_parameters(const registration::ParamRef& reference) const {
    const api::ResourceInfo& resource = *parameter_resource_;
    if (!resource.namespaced && !reference.namespace_.empty()) {
      return Status::bad_request("paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
    }
    const std::string ns = resource.namespaced && reference.namespace_.empty() ? attributes_.ns : reference.namespace_;
    if (resource.namespaced && ns.empty()) {
      return Status::bad_request(
          "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources");
    }
    if (!reference.selector) {
      const auto one = caches_.get(resource, ns, reference.name);
      if (one.status().is(Reason::kNotFound)) return std::vector<CachedPointer>();
      TRY(one.status());
      return std::vector{*one};
    }
    TRY_ASSIGN(const auto selector, api::LabelSelector::from(*reference.selector));
    TRY_ASSIGN(auto all, caches_.list(resource, ns));
    std::erase_if(all, [&](const CachedPointer& each) { return !selector.matches(each->metadata().labels); });
    return all;
  }

  /// The policy is evaluated once for each; for null when it has no parameters.
  Result<std::vector<api::Value>> parameters_of(const BindingObject& binding) const {
    const auto& reference = binding.spec.param_ref;
    if (parameter_resource_ == nullptr || !reference) return std::vector<api::Value>(1);
    TRY_ASSIGN(auto objects, find_parameters(*reference));
    if (objects.empty() && reference->parameter_not_found_action.value_or("") == registration::kDenyAction) {
      return Status::bad_request("no params found for policy binding with `Deny` parameterNotFoundAction");
    }
    if (custom_parameters_) TRY(extensions::convert_stored(*custom_parameters_, objects));
    std::vector<api::Value> values;
    for (const CachedPointer& each : objects) {
      api::Object converted;
      TRY_ASSIGN(const api::Object* object, each->as_version(*parameter_resource_->type, converted));
      TRY_ASSIGN(values.emplace_back(), api::to_value(*object));
    }
    return values;
  }

  void evaluate(const BindingObject& binding, Evaluation& evaluation) {
    const auto met = evaluation.meets(policy_.conditions);
    if (!met.ok() && !policy_.fails_open) act(binding, 0, met.status().message());
    if (!met.ok() || !*met) return;
    evaluation.compose(policy_.variables);
    const auto& spec = policy_.object->spec;
    for (size_t i = 0; i < spec.validations.size(); ++i) {
      const cel::Outcome held = evaluation.run(policy_.validations[i]);
      if (!held.ok()) {
        if (!policy_.fails_open) act(binding, i, held.status().message());
      } else if (*held != cel::Value(true)) {
        act(binding, i, message_of(i, evaluation), spec.validations[i].reason.value_or("Invalid"));
      }
    }
    for (size_t i = 0; i < spec.audit_annotations.size(); ++i) {
      const cel::Outcome value = evaluation.run(policy_.annotations[i]);
      if (!value.ok() && !policy_.fails_open) deny(&binding, value.status().message());
      const std::string* text = value.ok() ? value->as<std::string>() : nullptr;
      if (text == nullptr || trimmed(*text).empty()) continue;
      annotations_[spec.audit_annotations[i].key].emplace(trimmed(*text).substr(0, kMaxAnnotationBytes));
    }
  }

  std::string message_of(size_t index, Evaluation& evaluation) const {
    const cel::Outcome computed = evaluation.run(policy_.messages[index]);
    if (const std::string* text = computed.ok() ? computed->as<std::string>() : nullptr) {
      const std::string_view line = trimmed(*text);
      if (!line.empty() && line.size() <= kMaxMessageBytes && line.find('\n') == std::string_view::npos)
        return std::string(line);
    }
    const auto& validation = policy_.object->spec.validations[index];
    if (!validation.message.empty()) return std::string(trimmed(validation.message));
    return fmt::format("failed expression: {}", trimmed(validation.expression));
  }

  /// What the binding says about a failed validation.
  void act(const BindingObject& binding, size_t index, const std::string& message,
           std::string_view reason = "Invalid") {
    const auto& actions = binding.spec.validation_actions;
    if (std::ranges::count(actions, registration::kDeny) > 0) deny(&binding, message, reason);
    if (std::ranges::count(actions, registration::kWarn) > 0) {
      attributes_.warn(fmt::format("Validation failed for ValidatingAdmissionPolicy '{}' with binding '{}': {}", name(),
                                   binding.metadata.name, message));
    }
    if (std::ranges::count(actions, registration::kAudit) == 0) return;
    api::Value failure;
    failure["message"] = message;
    failure["policy"] = name();
    failure["binding"] = binding.metadata.name;
    failure["expressionIndex"] = static_cast<int64_t>(index);
    failure["validationActions"] = api::Value::Array(actions.begin(), actions.end());
    attributes_.annotate("validation.policy.admission.k8s.io/validation_failure",
                         fmt::format("[{}]", api::to_json(failure)));
  }

  void deny(const BindingObject* binding, const std::string& why, std::string_view reason = "Invalid") {
    if (!denial_.ok()) return;
    const std::string by = binding != nullptr ? fmt::format(" with binding '{}'", binding->metadata.name) : "";
    const std::string message = fmt::format("ValidatingAdmissionPolicy '{}'{} denied request: {}", name(), by, why);
    const Status refusal = forbidden(attributes_, message);
    StatusDetails details = refusal.details();
    details.causes.push_back({.message = message});
    denial_ = Status(reason_from_string(reason), refusal.message(), std::move(details));
  }

  const CompiledPolicy& policy_;
  const Attributes& attributes_;
  Reviews& reviews_;
  Caches& caches_;
  authz::Authorizer& authorizer_;
  const api::ResourceInfo* parameter_resource_ = nullptr;
  extensions::CustomVersionPointer custom_parameters_;
  api::Value namespace_;
  std::map<std::string, std::set<std::string>> annotations_;
  Status denial_;
};

class ValidatingPolicies final : public Plugin {
 public:
  ValidatingPolicies(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer)
      : caches_(std::move(caches)),
        authorizer_(std::move(authorizer)),
        policies_(caches_, {&api::resource_of<PolicyObject>(), &api::resource_of<BindingObject>()}, list_policies) {}

  std::string_view name() const override { return "ValidatingAdmissionPolicy"; }
  bool sees_connections() const override { return true; }

  Status validate(const Attributes& attributes) override {
    // Unlike webhooks, policies may guard the configurations of webhooks.
    const bool of_webhooks = attributes.resource->group == registration::kGroupName &&
                             attributes.resource->kind.ends_with("WebhookConfiguration");
    if (is_exempt(attributes) && !of_webhooks) return {};
    TRY_ASSIGN(const auto policies, policies_.get());
    Reviews reviews(attributes);
    Status first;
    for (const CompiledPolicy& policy : *policies) {
      const Status verdict = PolicyRun(policy, attributes, reviews, *caches_, *authorizer_).run();
      if (first.ok()) first = verdict;
    }
    return first;
  }

 private:
  const std::shared_ptr<Caches> caches_;
  const std::shared_ptr<authz::Authorizer> authorizer_;
  Derived<std::vector<CompiledPolicy>> policies_;
};

}  // namespace

std::shared_ptr<Plugin> validating_policy_plugin(std::shared_ptr<Caches> caches,
                                                 std::shared_ptr<authz::Authorizer> authorizer) {
  return std::make_shared<ValidatingPolicies>(std::move(caches), std::move(authorizer));
}

}  // namespace trireme::apiserver::admission
