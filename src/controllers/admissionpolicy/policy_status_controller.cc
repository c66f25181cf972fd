#include "controllers/admissionpolicy/policy_status_controller.h"

#include <fmt/format.h>

#include <map>

#include "api/types/apiextensionsv1.h"
#include "base/text.h"
#include "cel/admission.h"

namespace trireme::controllers {
namespace {

namespace registration = api::admissionregistrationv1;
using Policy = registration::ValidatingAdmissionPolicy;

/// Types by upstream's name of a kind: "apps/v1, Kind=Deployment".
using KindTypes = std::map<std::string, cel::Type>;

/// Adds the type of a built-in or custom resource. A resource that the server does not know adds nothing.
Status add_kind(client::Client& client, const std::string& group, const std::string& version,
                const std::string& resource, KindTypes& types) {
  const auto name_of = [&](std::string_view kind) { return fmt::format("{}/{}, Kind={}", group, version, kind); };
  if (const api::ResourceInfo* built_in = api::find_resource(group, version, resource)) {
    types[name_of(built_in->kind)] = cel::type_of(*built_in->type);
    return {};
  }
  if (group.empty() || (group + resource).find_first_of("*/,=!\\") != std::string::npos) return {};
  // The controller manager may list every resource, but not get it.
  TRY_ASSIGN(
      const auto found,
      (client.list<api::apiextensionsv1::CustomResourceDefinition, api::apiextensionsv1::CustomResourceDefinitionList>(
          "", {.field_selector = fmt::format("metadata.name={}.{}", resource, group)})));
  for (const auto& definition : found.items) {
    for (const auto& served : definition.spec.versions) {
      if (served.name != version || !served.schema || !served.schema->open_apiv_3_schema) continue;
      TRY_ASSIGN(const auto schema, api::structural::compile(*served.schema->open_apiv_3_schema));
      const auto type = cel::type_of(*schema, definition.spec.names.kind, /*is_resource=*/true);
      if (!type || !type->fields) continue;
      cel::Type::Fields fields = *type->fields;
      fields["metadata"] = cel::type_of(api::type_info<api::metav1::ObjectMeta>());
      types[name_of(definition.spec.names.kind)] = cel::Type::object(type->name, std::move(fields));
    }
  }
  return {};
}

Result<KindTypes> matched_kinds(client::Client& client, const Policy& policy) {
  constexpr int kMaxResources = 10;
  KindTypes types;
  if (!policy.spec.match_constraints) return types;
  int asked = 0;
  for (const auto& named : policy.spec.match_constraints->resource_rules) {
    const registration::Rule& rule = named.rule_with_operations.rule;
    for (const std::string& group : rule.api_groups) {
      for (const std::string& version : rule.api_versions) {
        for (const std::string& resource : rule.resources) {
          if (asked++ == kMaxResources) return types;
          TRY(add_kind(client, group, version, resource, types));
        }
      }
    }
  }
  return types;
}

/// Parameters of a custom kind are not checked.
std::optional<cel::Type> params_type(const Policy& policy) {
  if (!policy.spec.param_kind) return std::nullopt;
  const api::ResourceInfo* built_in = api::find_kind(policy.spec.param_kind->api_version, policy.spec.param_kind->kind);
  return built_in != nullptr ? cel::type_of(*built_in->type) : cel::Type();
}

std::vector<registration::ExpressionWarning> type_warnings(const Policy& policy, const KindTypes& kinds) {
  std::map<std::string, cel::Declarations> variables;
  for (const auto& [kind, type] : kinds) {
    variables[kind] = cel::admission_variables({.object = type, .params = params_type(policy)});
    cel::declare_policy_variables(policy.spec.variables, variables[kind]);
  }
  std::vector<registration::ExpressionWarning> warnings;
  const auto check = [&](const std::string& text, size_t index, std::string_view field) {
    std::vector<std::string> problems;
    for (const auto& [kind, declared] : variables) {
      const Status checked = text.empty() ? Status() : cel::check_text(text, declared).status();
      if (!checked.ok()) problems.push_back(fmt::format("{}: {}\n", kind, checked.message()));
    }
    if (problems.empty()) return;
    registration::ExpressionWarning& warning = warnings.emplace_back();
    warning.field_ref = fmt::format("spec.validations[{}].{}", index, field);
    warning.warning = join_texts(problems, "\n");
  };
  for (size_t i = 0; i < policy.spec.validations.size(); ++i) {
    check(policy.spec.validations[i].expression, i, "expression");
    check(policy.spec.validations[i].message_expression, i, "messageExpression");
  }
  return warnings;
}

}  // namespace

PolicyStatusController::PolicyStatusController(const ControllerContext& context)
    : Controller(context, "validatingadmissionpolicy-status-controller"),
      policies_(context.informers->informer<Policy>()) {
  policies_.add_handler([this](const auto& /*before*/, const auto& after) {
    if (after) enqueue(after->metadata.name);
  });
}

Result<Outcome> PolicyStatusController::reconcile(const std::string& key) {
  const auto policy = policies_.get("", key);
  if (!policy || policy->status.observed_generation >= policy->metadata.generation) return Outcome::done();
  TRY_ASSIGN(const KindTypes kinds, matched_kinds(shared_client(), *policy));
  Policy checked = *policy;
  checked.status.observed_generation = policy->metadata.generation;
  checked.status.type_checking.ensure().expression_warnings = type_warnings(*policy, kinds);
  const Status written = client().update_status(checked).status();
  if (!written.ok() && !written.is(Reason::kNotFound)) return written;
  return Outcome::done();
}

}  // namespace trireme::controllers
