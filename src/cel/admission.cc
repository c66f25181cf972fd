#include "cel/admission.h"

#include <fmt/format.h>

#include "base/text.h"

namespace trireme::cel {
namespace {

constexpr std::string_view kRequestType = R"(kubernetes.AdmissionRequest{
  kind: kubernetes.GroupVersionKind{group: string, version: string, kind: string},
  requestKind: kubernetes.GroupVersionKind{group: string, version: string, kind: string},
  resource: kubernetes.GroupVersionResource{group: string, version: string, resource: string},
  requestResource: kubernetes.GroupVersionResource{group: string, version: string, resource: string},
  subResource: string, requestSubResource: string, name: string, namespace: string, operation: string,
  userInfo: kubernetes.UserInfo{username: string, uid: string, groups: list(string), extra: map(string, list(string))},
  dryRun: bool, options: dyn})";

constexpr std::string_view kNamespaceType = R"(kubernetes.Namespace{
  metadata: kubernetes.NamespaceMetadata{name: string, generateName: string, namespace: string, UID: string,
    labels: map(string, string), annotations: map(string, string), creationTimestamp: timestamp,
    deletionTimestamp: timestamp, deletionGracePeriodSeconds: int, generation: int, resourceVersion: string,
    finalizers: list(string)},
  spec: kubernetes.NamespaceSpec{finalizers: list(string)},
  status: kubernetes.NamespaceStatus{phase: string, conditions: list(kubernetes.NamespaceCondition{
    type: string, status: string, reason: string, message: string, lastTransitionTime: timestamp})}})";

constexpr std::string_view kAuthorizerType =
    "kubernetes.authorization.Authorizer{requestResource: kubernetes.authorization.ResourceCheck}";

/// A policy's variable keeps only the types that CEL itself has.
Type plain(const Type& type) {
  if (type.fields || type.is("optional_type") || type.name.contains('.')) return {};
  Type copy{type.name};
  for (const Type& each : type.parameters) copy.parameters.push_back(plain(each));
  return copy;
}

}  // namespace

Declarations admission_variables(const AdmissionTypes& types) {
  Declarations variables = {{"object", types.object},
                            {"oldObject", types.object},
                            {"request", Type::parse(kRequestType)},
                            {"namespaceObject", Type::parse(kNamespaceType)}};
  if (types.params) variables.emplace_back("params", *types.params);
  if (types.authorizer) variables.emplace_back("authorizer", Type::parse(kAuthorizerType));
  return variables;
}

std::vector<Status> declare_policy_variables(const std::vector<api::admissionregistrationv1::Variable>& variables,
                                             Declarations& declarations) {
  if (variables.empty()) return {};
  const auto fields = std::make_shared<Type::Fields>();
  declarations.emplace_back("variables", Type{.name = "kubernetes.variables", .fields = fields});
  std::vector<Status> problems;
  for (const auto& variable : variables) {
    const auto type = check_text(variable.expression, declarations);
    problems.push_back(type.status());
    if (!trimmed(variable.expression).empty()) (*fields)[variable.name] = type.ok() ? plain(*type) : Type();
  }
  return problems;
}

void declare_patch_types(Declarations& declarations) {
  declarations.emplace_back("Object", Type{"type", {{"Object"}}});
  declarations.emplace_back(
      "JSONPatch", Type{"type", {Type::parse("JSONPatch{op: string, path: string, from: string, value: dyn}")}});
}

Status check_object_names(const Expression& expression, const std::string& expected) {
  if (expression.kind != Expression::Kind::kList && expression.kind != Expression::Kind::kMap) return {};
  const bool is_object = !expression.name.empty();
  if (is_object && expression.name != expected) {
    return Status::bad_request(
        fmt::format(R"(unexpected type name "{}", expected "{}", which matches field name path from root Object type)",
                    expression.name, expected));
  }
  for (size_t i = is_object ? 1 : 0; i < expression.parts.size(); i += is_object ? 2 : 1) {
    TRY(check_object_names(expression.parts[i],
                           is_object ? expected + "." + *expression.parts[i - 1].literal.as<std::string>() : expected));
  }
  return {};
}

}  // namespace trireme::cel
