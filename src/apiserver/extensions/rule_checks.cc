#include "apiserver/extensions/rule_checks.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/structural/check_schema.h"
#include "api/validation/definitions.h"
#include "api/validation/equal.h"
#include "apiserver/extensions/rules.h"
#include "base/text.h"
#include "cel/cost.h"

namespace trireme::apiserver::extensions {
namespace {

using api::apiextensionsv1::CustomResourceDefinition;
using api::apiextensionsv1::JSONSchemaProps;
using api::apiextensionsv1::ValidationRule;
using api::validation::Path;

constexpr uint64_t kMaxRuleCost = 10'000'000;
constexpr uint64_t kMaxSchemaCost = 100'000'000;

std::string cost_problem(std::string_view what, uint64_t cost, uint64_t limit) {
  const double factor = static_cast<double>(cost) / static_cast<double>(limit);
  return fmt::format(
      "{} exceeds budget by factor of {}x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength "
      "where arrays, maps, and strings are declared)",
      what, factor > 100 ? "more than 100" : fmt::format("{:.{}f}", factor, factor < 1.5 ? 6 : 1));
}

/// A rule as upstream shows it in an error.
api::validation::BadValue shown_rule(const ValidationRule& rule) {
  api::Value value;
  value["Rule"] = rule.rule;
  value["Message"] = rule.message;
  value["MessageExpression"] = rule.message_expression;
  value["Reason"] = rule.reason ? api::Value(*rule.reason) : api::Value();
  value["FieldPath"] = rule.field_path;
  value["OptionalOldSelf"] = rule.optional_old_self ? api::Value(*rule.optional_old_self) : api::Value();
  return api::validation::BadValue::raw(api::to_json(value));
}

bool has_rules(const JSONSchemaProps& props) {
  return !props.x_kubernetes_validations.empty() ||
         std::ranges::any_of(props.properties, [](const auto& each) { return has_rules(each.second); }) ||
         (props.items && props.items->schema && has_rules(*props.items->schema)) ||
         (props.additional_properties && props.additional_properties->schema &&
          has_rules(*props.additional_properties->schema));
}

/// Checks the rules of one version's schema.
class RuleChecker {
 public:
  /// The rules of levels that are or contain one of the `faulty` paths are not compiled.
  RuleChecker(std::vector<std::string> faulty, api::validation::ErrorList& errors)
      : faulty_(std::move(faulty)), errors_(errors) {}

  void run(const JSONSchemaProps& props, const Path& at) {
    const auto schema = api::structural::compile(props);
    if (!schema.ok()) return;
    visit(props, **schema, {.at = at, .is_root = true});
    if (total_cost_ <= kMaxSchemaCost) {
      const auto rules = errors_.empty() && faulty_.empty() ? Rules::compile(props, *schema) : nullptr;
      if (rules) rules->check_defaults(at, errors_);
      return;
    }
    constexpr size_t kNamed = 4;
    std::ranges::stable_sort(expensive_, std::greater(), &std::pair<uint64_t, Path>::first);
    for (size_t i = 0; i < std::min(kNamed, expensive_.size()); ++i) {
      errors_.forbidden(expensive_[i].second,
                        "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema");
    }
    errors_.forbidden(at, cost_problem("x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema",
                                       total_cost_, kMaxSchemaCost));
  }

 private:
  struct Level {
    Path at;
    bool is_root = false;
    std::optional<uint64_t> occurrences = 1;  ///< In one object; null when the schema does not limit them.
    std::string uncorrelatable;               ///< The outermost list around it whose elements have no keys.

    Level below(Path path, std::optional<int64_t> count) const {
      Level level{.at = std::move(path), .occurrences = std::nullopt, .uncorrelatable = uncorrelatable};
      if (occurrences && count)
        level.occurrences = cel::saturating_multiply(*occurrences, static_cast<uint64_t>(std::max<int64_t>(*count, 0)));
      return level;
    }
  };

  void visit(const JSONSchemaProps& props, const api::structural::Schema& schema, const Level& level) {
    for (const auto& [name, property] : props.properties) {
      const auto found = schema.properties.find(name);
      if (found != schema.properties.end())
        visit(property, found->second, level.below(level.at.child("properties").key(name), 1));
    }
    if (props.items && props.items->schema && schema.items) {
      Level items = level.below(level.at.child("items"), props.max_items);
      if (items.uncorrelatable.empty() && schema.rules().list_type != "map") items.uncorrelatable = level.at.str();
      visit(*props.items->schema, *schema.items, items);
    }
    if (props.additional_properties && props.additional_properties->schema && schema.additional_properties) {
      visit(*props.additional_properties->schema, *schema.additional_properties,
            level.below(level.at.child("additionalProperties"), props.max_properties));
    }
    if (props.x_kubernetes_validations.empty()) return;
    const std::string place = level.at.str();
    if (std::ranges::any_of(faulty_, [&](const std::string& path) { return path.starts_with(place); })) return;
    const Path rules = level.at.child("x-kubernetes-validations");
    const auto self = cel::type_of(schema, "selfType", level.is_root || schema.embedded_resource);
    if (!self) return errors_.forbidden(rules, "rules need a schema with a type");
    for (size_t i = 0; i < props.x_kubernetes_validations.size(); ++i)
      check_rule(props.x_kubernetes_validations[i], *self, level, rules.index(i));
  }

  void check_rule(const ValidationRule& rule, const cel::Type& self, const Level& level, const Path& at) {
    const cel::Declarations variables = {
        {std::string(kSelf), self},
        {std::string(kOldSelf), rule.optional_old_self.value_or(false) ? cel::Type{"optional_type", {self}} : self}};
    const auto condition = compile(rule.rule, variables, "", "bool", "cel expression must evaluate to a bool");
    if (condition.ok()) {
      const uint64_t occurrences = level.occurrences.value_or(cel::kMaxRequestBytes / (self.min_json_size + 1));
      charge(cel::saturating_multiply(condition->cost, occurrences), at, "rule");
    } else {
      errors_.invalid(at.child("rule"), shown_rule(rule), condition.status().message());
    }
    if (condition.ok() && !rule.message_expression.empty()) {
      const auto message = compile(rule.message_expression, variables, "messageExpression ", "string",
                                   "messageExpression must evaluate to a string");
      if (message.ok()) charge(message->cost, at, "messageExpression");
      if (!message.ok()) errors_.invalid(at.child("messageExpression"), shown_rule(rule), message.status().message());
    }
    const bool is_transition = condition.ok() && condition->uses_old_self;
    if (is_transition && !level.uncorrelatable.empty()) {
      errors_.invalid(
          at.child("rule"), rule.rule,
          "oldSelf cannot be used on the uncorrelatable portion of the schema within " + level.uncorrelatable);
    } else if (!is_transition && rule.optional_old_self) {
      errors_.invalid(at.child("optionalOldSelf"), *rule.optional_old_self,
                      "may not be set if oldSelf is not used in rule");
    }
  }

  struct Compiled {
    uint64_t cost;
    bool uses_old_self;
  };
  static Result<Compiled> compile(const std::string& text, const cel::Declarations& variables, std::string_view prefix,
                                  std::string_view type, const char* other_type) {
    const auto expression = cel::parse(text);
    const auto typed = expression.ok() ? cel::check(*expression, text, variables) : expression.status();
    if (!typed.ok()) return typed.status().with_context(fmt::format("{}compilation failed", prefix));
    if (!typed->type.is(type)) return Status::bad_request(other_type);
    return Compiled{cel::estimate_cost(*typed, variables.front().second), cel::mentions(*expression, kOldSelf)};
  }

  void charge(uint64_t cost, const Path& rule, std::string_view field) {
    const Path at = rule.child(field);
    if (cost > kMaxRuleCost)
      errors_.forbidden(at, cost_problem(fmt::format("estimated {} cost", field), cost, kMaxRuleCost));
    total_cost_ = cel::saturating_add(total_cost_, cost);
    if (cost >= kMaxSchemaCost / 100) expensive_.emplace_back(cost, at);
  }

  const std::vector<std::string> faulty_;
  api::validation::ErrorList& errors_;
  uint64_t total_cost_ = 0;
  std::vector<std::pair<uint64_t, Path>> expensive_;
};

}  // namespace

void check_rules(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors) {
  const auto* definition = object.as<CustomResourceDefinition>();
  if (definition == nullptr) return;
  const auto is_stored = [&](const JSONSchemaProps& schema) {
    return old != nullptr && std::ranges::any_of(api::validation::schemas_of(old->as<CustomResourceDefinition>()->spec),
                                                 [&](const auto& each) {
                                                   const auto& [stored, place] = each;
                                                   return api::validation::semantic_equal(*stored, schema);
                                                 });
  };
  api::validation::ErrorList of_rules(
      errors.level());  // Apart from the others, because only these stop the check of defaults.
  for (const auto& [schema, place] : api::validation::schemas_of(definition->spec)) {
    if (!has_rules(*schema) || is_stored(*schema)) continue;
    // Like upstream, the server compiles rules only for structural schemas.
    auto faulty =
        errors.empty() ? std::vector<std::string>() : api::structural::faulty_paths(*schema, place, errors.level());
    if (faulty) RuleChecker(std::move(*faulty), of_rules).run(*schema, place);
  }
  errors.append(std::move(of_rules));
}

}  // namespace trireme::apiserver::extensions
