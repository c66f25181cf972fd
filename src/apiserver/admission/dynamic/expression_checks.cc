#include "apiserver/admission/dynamic/expression_checks.h"

#include <fmt/format.h>

#include <set>

#include "base/text.h"
#include "cel/admission.h"

namespace trireme::apiserver::admission {
namespace {

namespace registration = api::admissionregistrationv1;

struct Fault {
  std::string path;
  std::string_view text;
  std::string problem;
};

/// The expressions of one object that do not compile, or whose value has a wrong type.
class Faults {
 public:
  explicit Faults(const api::Object& object) {
    add_webhooks(object.as<registration::MutatingWebhookConfiguration>());
    add_webhooks(object.as<registration::ValidatingWebhookConfiguration>());
    if (const auto* policy = object.as<registration::ValidatingAdmissionPolicy>()) add_policy(policy->spec);
    if (const auto* policy = object.as<registration::MutatingAdmissionPolicy>()) add_policy(policy->spec);
  }

  std::vector<Fault> all;

 private:
  void add(std::string path, std::string_view text, const Status& status) {
    if (!status.ok() && !trimmed(text).empty())
      all.push_back({std::move(path), text, status.with_context("compilation failed").message()});
  }

  void check(std::string path, std::string_view text, const cel::Declarations& variables, std::string_view wanted,
             bool nullable = false) {
    const auto type = cel::check_text(text, variables);
    if (!type.ok()) return add(std::move(path), text, type.status());
    if (type->to_string() == wanted || (nullable && type->is("null"))) return;
    all.push_back({std::move(path), text,
                   fmt::format("must evaluate to {} but got {}",
                               nullable ? fmt::format("one of [{} null_type]", wanted) : std::string(wanted),
                               type->is("null") ? "null_type" : type->to_string())});
  }

  void add_conditions(const std::vector<registration::MatchCondition>& conditions, std::string_view at,
                      const cel::Declarations& variables) {
    for (size_t i = 0; i < conditions.size(); ++i) {
      check(fmt::format("{}.matchConditions[{}].expression", at, i), trimmed(conditions[i].expression), variables,
            "bool");
    }
  }

  template <typename Configuration>
  void add_webhooks(const Configuration* configuration) {
    if (configuration == nullptr) return;
    const cel::Declarations variables = cel::admission_variables({});
    for (size_t i = 0; i < configuration->webhooks.size(); ++i) {
      add_conditions(configuration->webhooks[i].match_conditions, fmt::format("webhooks[{}]", i), variables);
    }
  }

  /// Checks the conditions and variables of a policy, and returns what its other expressions may use.
  template <typename Spec>
  cel::Declarations add_frame(const Spec& spec) {
    const cel::AdmissionTypes types{.params = spec.param_kind ? std::optional(cel::Type()) : std::nullopt};
    cel::Declarations variables = cel::admission_variables(types);
    add_conditions(spec.match_conditions, "spec", variables);
    const std::vector<Status> composed = cel::declare_policy_variables(spec.variables, variables);
    for (size_t i = 0; i < composed.size(); ++i)
      add(fmt::format("spec.variables[{}].expression", i), spec.variables[i].expression, composed[i]);
    return variables;
  }

  void add_policy(const registration::MutatingAdmissionPolicySpec& spec) {
    cel::Declarations variables = add_frame(spec);
    cel::declare_patch_types(variables);
    for (size_t i = 0; i < spec.mutations.size(); ++i) {
      const registration::Mutation& mutation = spec.mutations[i];
      if (mutation.json_patch && mutation.patch_type == registration::kPatchTypeJSONPatch) {
        check(fmt::format("spec.mutations[{}].jsonPatch.expression", i), trimmed(mutation.json_patch->expression),
              variables, "list(JSONPatch)");
      } else if (mutation.apply_configuration && mutation.patch_type == registration::kPatchTypeApplyConfiguration) {
        check(fmt::format("spec.mutations[{}].applyConfiguration.expression", i),
              trimmed(mutation.apply_configuration->expression), variables, "Object");
      }
    }
  }

  void add_policy(const registration::ValidatingAdmissionPolicySpec& spec) {
    const cel::Declarations variables = add_frame(spec);
    cel::Declarations of_messages = variables;
    std::erase_if(of_messages, [](const auto& each) { return each.first == "authorizer"; });
    for (size_t i = 0; i < spec.validations.size(); ++i) {
      check(fmt::format("spec.validations[{}].expression", i), spec.validations[i].expression, variables, "bool");
      check(fmt::format("spec.validations[{}].messageExpression", i), spec.validations[i].message_expression,
            of_messages, "string");
    }
    for (size_t i = 0; i < spec.audit_annotations.size(); ++i) {
      check(fmt::format("spec.auditAnnotations[{}].valueExpression", i),
            trimmed(spec.audit_annotations[i].value_expression), variables, "string", /*nullable=*/true);
    }
  }
};

}  // namespace

void check_expressions(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors) {
  const Faults faults(object);
  if (faults.all.empty()) return;
  std::set<std::string_view> stored;
  if (old != nullptr) {
    for (const Faults old_faults(*old); const Fault& each : old_faults.all) stored.insert(each.text);
  }
  for (const Fault& each : faults.all) {
    if (!stored.contains(each.text)) errors.invalid(api::validation::Path(each.path), each.text, each.problem);
  }
}

}  // namespace trireme::apiserver::admission
