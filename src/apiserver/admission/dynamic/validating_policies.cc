#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "api/status_convert.h"
#include "apiserver/admission/dynamic/bound_policy.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/watch/derived.h"
#include "base/text.h"

namespace trireme::apiserver::admission {
namespace {

using PolicyObject = registration::ValidatingAdmissionPolicy;
using BindingObject = registration::ValidatingAdmissionPolicyBinding;

constexpr size_t kMaxMessageBytes = 5 * 1024;
constexpr size_t kMaxAnnotationBytes = 10 * 1024;

struct CompiledPolicy : BoundPolicy<PolicyObject, BindingObject> {
  explicit CompiledPolicy(BoundPolicy bound) : BoundPolicy(std::move(bound)) {
    for (const auto& each : object->spec.validations) {
      validations.emplace_back(each.expression);
      messages.emplace_back(each.message_expression);
    }
    for (const auto& each : object->spec.audit_annotations) annotations.emplace_back(each.value_expression);
  }

  std::vector<Program> validations;
  std::vector<Program> messages;
  std::vector<Program> annotations;
};

/// One request's way through one policy.
class PolicyRun {
 public:
  PolicyRun(const CompiledPolicy& policy, const Attributes& attributes, Reviews& reviews, Caches& caches,
            authz::Authorizer& authorizer)
      : policy_(policy), attributes_(attributes), reviews_(reviews), caches_(caches), authorizer_(authorizer) {}

  /// The first denial.
  Status run() {
    const auto misconfigured = [this](const BindingObject* binding, const std::string& why) { deny(binding, why); };
    policy_.invoke(attributes_, caches_, misconfigured,
                   [this](const BindingObject& binding, const Invocation& call) -> Status {
                     TRY_ASSIGN(const Review* review, reviews_.in(call.version));
                     Evaluation evaluation(attributes_, *review, authorizer_);
                     call.define_variables(evaluation);
                     evaluate(binding, evaluation);
                     return {};
                   });
    for (const auto& [key, values] : annotations_) {
      attributes_.annotate(fmt::format("{}/{}", name(), key), join_texts(values, ", "));
    }
    return denial_;
  }

 private:
  const std::string& name() const { return policy_.object->metadata.name; }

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
      if (!line.empty() && line.size() <= kMaxMessageBytes && !line.contains('\n')) return std::string(line);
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
  std::map<std::string, std::set<std::string>> annotations_;
  Status denial_;
};

class ValidatingPolicies final : public Plugin {
 public:
  ValidatingPolicies(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer)
      : caches_(std::move(caches)),
        authorizer_(std::move(authorizer)),
        policies_(caches_, {&api::resource_of<PolicyObject>(), &api::resource_of<BindingObject>()},
                  PolicyLister<CompiledPolicy>()) {}

  std::string_view name() const override { return "ValidatingAdmissionPolicy"; }
  bool sees_connections() const override { return true; }

  Status validate(const Attributes& attributes) override {
    if (is_exempt_from_policies(attributes)) return {};
    TRY_ASSIGN(const auto policies, policies_.get());
    Reviews reviews(attributes);
    Status first;
    for (const auto& policy : policies->of(attributes.resource->resource)) {
      const Status verdict = PolicyRun(*policy, attributes, reviews, *caches_, *authorizer_).run();
      if (first.ok()) first = verdict;
    }
    return first;
  }

 private:
  const std::shared_ptr<Caches> caches_;
  const std::shared_ptr<authz::Authorizer> authorizer_;
  Derived<ByResource<CompiledPolicy>> policies_;
};

}  // namespace

std::shared_ptr<Plugin> validating_policy_plugin(std::shared_ptr<Caches> caches,
                                                 std::shared_ptr<authz::Authorizer> authorizer) {
  return std::make_shared<ValidatingPolicies>(std::move(caches), std::move(authorizer));
}

}  // namespace trireme::apiserver::admission
