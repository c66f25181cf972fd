#include "apiserver/admission/dynamic/expressions.h"

#include <fmt/format.h>

#include <map>

#include "apiserver/admission/dynamic/authorizer_library.h"
#include "base/text.h"

namespace trireme::apiserver::admission {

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

Program::Program(std::string source) : text(std::move(source)), expression(cel::parse(text)) {
  if (expression.ok()) reads = reads_of(*expression);
}

std::vector<Program> compile_conditions(const std::vector<registration::MatchCondition>& conditions) {
  std::vector<Program> programs;
  programs.reserve(conditions.size());
  for (const auto& condition : conditions) programs.emplace_back(condition.expression);
  return programs;
}

Evaluation::Evaluation(const Attributes& attributes, const Review& review, authz::Authorizer& authorizer)
    : budget_(cel::kMaxRequestCost),
      variables_{{"namespaceObject", cel::Null()}, {"authorizer", authorizer_variable(attributes, authorizer)}} {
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
  for (const auto& [name, program] : variables) composed_->values.emplace(name, evaluate(program));
}

cel::Outcome Evaluation::evaluate(const Program& program) {
  TRY(program.expression.status());
  for (const VariableRead& read : program.reads) {
    for (const auto& [name, value] : lazy_) {
      if (name == read.variable) TRY(value->load(read.path));
    }
  }
  return cel::evaluate(*program.expression, variables_, budget_);
}

cel::Outcome Evaluation::run(const Program& program) {
  if (!program.expression.ok()) return program.expression.status().with_context("compilation error");
  const cel::Outcome value = evaluate(program);
  if (!value.ok() && budget_.exhausted())
    return Status::bad_request(
        "validation failed due to running out of cost budget, no further validation rules will be run");
  return value.ok() ? value
                    : cel::Outcome(
                          value.status().with_context(fmt::format("expression '{}' resulted in error", program.text)));
}

Result<bool> Evaluation::meets(const std::vector<Program>& conditions) {
  cel::Budget of_conditions(2'500'000);  // As upstream, conditions share a smaller budget of their own.
  std::vector<std::string> errors;
  for (const Program& condition : conditions) {
    std::swap(budget_, of_conditions);
    const cel::Outcome value = run(condition);
    std::swap(budget_, of_conditions);
    if (!value.ok()) {
      errors.push_back(value.status().message());
    } else if (*value == cel::Value(false)) {
      return false;
    }
  }
  if (errors.empty()) return true;
  return Status::bad_request(errors.size() == 1 ? errors.front() : fmt::format("[{}]", join_texts(errors, ", ")));
}

}  // namespace trireme::apiserver::admission
