#include "apiserver/admission/dynamic/expressions.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status_convert.h"
#include "apiserver/admission/dynamic/authorizer_library.h"
#include "base/text.h"

namespace trireme::apiserver::admission {
namespace {

/// Steps for the conditions of one webhook, or for a policy with one set of parameters.
constexpr uint64_t kEvaluationBudget = 5'000'000;

const std::vector<std::string_view> kRequestVariables = {"object", "oldObject", "request", "authorizer",
                                                         "namespaceObject"};
const std::vector<std::string_view> kPolicyVariables = {"object",          "oldObject", "request", "authorizer",
                                                        "namespaceObject", "variables", "params"};

Result<cel::Expression> compile_text(std::string_view text, const std::vector<std::string_view>& variables) {
  auto expression = cel::parse(text);
  const Status status =
      expression.ok() ? cel::check_names(*expression, variables, kAuthorizerMethods) : expression.status();
  return status.ok() ? std::move(expression) : status.with_context("compilation failed");
}

struct Located {
  std::string path;
  const std::string* text;
  std::vector<std::string_view> variables;
};

void locate_conditions(const std::vector<registration::MatchCondition>& conditions, std::string_view at,
                       const std::vector<std::string_view>& variables, std::vector<Located>& all) {
  for (size_t i = 0; i < conditions.size(); ++i) {
    all.push_back({fmt::format("{}.matchConditions[{}].expression", at, i), &conditions[i].expression, variables});
  }
}

template <typename Configuration>
void locate_in_webhooks(const api::Object& object, std::vector<Located>& all) {
  const auto* configuration = object.as<Configuration>();
  for (size_t i = 0; configuration != nullptr && i < configuration->webhooks.size(); ++i) {
    locate_conditions(configuration->webhooks[i].match_conditions, fmt::format("webhooks[{}]", i), kRequestVariables,
                      all);
  }
}

std::vector<Located> locate_expressions(const api::Object& object) {
  std::vector<Located> all;
  locate_in_webhooks<registration::MutatingWebhookConfiguration>(object, all);
  locate_in_webhooks<registration::ValidatingWebhookConfiguration>(object, all);
  const auto* policy = object.as<registration::ValidatingAdmissionPolicy>();
  if (policy == nullptr) return all;
  std::vector<std::string_view> variables = kPolicyVariables;
  if (!policy->spec.param_kind) std::erase(variables, "params");
  const auto add = [&](const auto& list, std::string_view name, auto member, std::string_view field) {
    for (size_t i = 0; i < list.size(); ++i) {
      all.push_back({fmt::format("spec.{}[{}].{}", name, i, field), &(list[i].*member), variables});
    }
  };
  add(policy->spec.variables, "variables", &registration::Variable::expression, "expression");
  add(policy->spec.validations, "validations", &registration::Validation::expression, "expression");
  add(policy->spec.validations, "validations", &registration::Validation::message_expression, "messageExpression");
  add(policy->spec.audit_annotations, "auditAnnotations", &registration::AuditAnnotation::value_expression,
      "valueExpression");
  std::erase(variables, "variables");
  locate_conditions(policy->spec.match_conditions, "spec", variables, all);
  return all;
}

}  // namespace

class Evaluation::Composed final : public cel::LazyMap {
 public:
  Result<cel::Optional> find(const cel::Value& key) const override {
    const auto* name = key.as<std::string>();
    const auto found = name != nullptr ? values.find(*name) : values.end();
    if (found == values.end()) return cel::Optional();
    if (found->second.ok()) return cel::Optional{std::make_shared<const cel::Value>(*found->second)};
    return found->second.status().with_context(fmt::format("composited variable \"{}\" fails to evaluate", *name));
  }
  std::vector<cel::Value> keys() const override { return {}; }

  std::map<std::string, Result<cel::Value>> values;
};

Program::Program(std::string source) : text(std::move(source)), expression(compile_text(text, kPolicyVariables)) {}

std::vector<Program> compile_conditions(const std::vector<registration::MatchCondition>& conditions) {
  std::vector<Program> programs;
  programs.reserve(conditions.size());
  for (const auto& condition : conditions) programs.emplace_back(condition.expression);
  return programs;
}

Evaluation::Evaluation(const Attributes& attributes, const Review& review, authz::Authorizer& authorizer)
    : budget_(kEvaluationBudget),
      variables_{{"namespaceObject", cel::Null()},
                 {"authorizer", authorizer_variable(attributes, authorizer, budget_)}} {
  define("request", review.request);
  define("oldObject", review.old_object);
  define("object", review.object);
}

// A variable whose value holds `variables` itself would keep both alive.
Evaluation::~Evaluation() {
  if (composed_) composed_->values.clear();
}

void Evaluation::compose(const std::vector<std::pair<std::string, Program>>& variables) {
  composed_ = std::make_shared<Composed>();
  variables_.emplace_back("variables", cel::LazyMapPointer(composed_));
  for (const auto& [name, program] : variables) {
    const auto& expression = program.expression;
    composed_->values.emplace(
        name, expression.ok() ? cel::evaluate(*expression, variables_, budget_) : cel::Outcome(expression.status()));
  }
}

cel::Outcome Evaluation::run(const Program& program) {
  if (!program.expression.ok()) return program.expression.status().with_context("compilation error");
  const cel::Outcome value = cel::evaluate(*program.expression, variables_, budget_);
  return value.ok() ? value
                    : cel::Outcome(
                          value.status().with_context(fmt::format("expression '{}' resulted in error", program.text)));
}

Result<bool> Evaluation::meets(const std::vector<Program>& conditions) {
  std::vector<std::string> errors;
  for (const Program& condition : conditions) {
    const cel::Outcome value = run(condition);
    if (!value.ok()) {
      errors.push_back(value.status().message());
    } else if (*value == cel::Value(false)) {
      return false;
    }
  }
  if (errors.empty()) return true;
  return Status::bad_request(errors.size() == 1 ? errors.front() : fmt::format("[{}]", fmt::join(errors, ", ")));
}

void check_expressions(const api::Object& object, const api::Object* old, std::vector<StatusCause>& problems) {
  const std::vector<Located> stored = old != nullptr ? locate_expressions(*old) : std::vector<Located>();
  for (const Located& each : locate_expressions(object)) {
    if (trimmed(*each.text).empty()) continue;
    const Status status = compile_text(*each.text, each.variables).status();
    if (status.ok() || std::ranges::any_of(stored, [&](const Located& other) { return *other.text == *each.text; }))
      continue;
    problems.push_back(api::field_error::invalid(each.path, trimmed(*each.text), status.message()));
  }
}

}  // namespace trireme::apiserver::admission
