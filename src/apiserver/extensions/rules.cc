#include "apiserver/extensions/rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace trireme::apiserver::extensions {

using api::Value;
using api::apiextensionsv1::JSONSchemaProps;
using api::apiextensionsv1::ValidationRule;
using api::structural::Schema;
using api::validation::ErrorList;
using api::validation::Path;

namespace {

std::string_view rule_text(const ValidationRule& rule) {
  return trimmed(rule.message.empty() ? rule.rule : rule.message);
}

std::string message_of(const ValidationRule& rule) {
  if (!rule.message.empty()) return std::string(trimmed(rule.message));
  return fmt::format("failed rule: {}", trimmed(rule.rule));
}

/// The element of `list` with the same keys as `element`; null where elements are not told apart by keys.
const Value* counterpart(const Value* list, const Value& element, const Schema& schema) {
  const std::vector<std::string>& keys = schema.rules().list_map_keys;
  if (list == nullptr || !list->is_array() || schema.rules().list_type != "map") return nullptr;
  const auto same = [&](const Value& other) {
    return std::ranges::all_of(keys, [&](const std::string& key) {
      const Value* mine = element.find(key);
      const Value* theirs = other.find(key);
      return (mine == nullptr) == (theirs == nullptr) && (mine == nullptr || *mine == *theirs);
    });
  };
  const auto found = std::ranges::find_if(list->as_array(), same);
  return found == list->as_array().end() ? nullptr : &*found;
}

/// As upstream names the object itself.
Path shown(const Path& place) { return place.str().empty() ? Path("<nil>") : place; }

/// What the error of a rule that does not hold shows of the value.
api::validation::BadValue refused_value(const std::string& type, const Value& value, api::Level level) {
  if (!level.has(api::Feature::kRewordedErrors)) return type;
  if (type == "object" || type == "array") return api::validation::BadValue::not_shown();
  return api::validation::BadValue::raw(api::to_json(value));
}

}  // namespace

struct Rules::Run {
  ErrorList& errors;
  cel::Budget budget{cel::kMaxRequestCost};
};

std::shared_ptr<const Rules> Rules::compile(const JSONSchemaProps& props, std::shared_ptr<const Schema> schema) {
  auto rules = std::make_shared<Rules>();
  rules->root_ = compile_level(props, *schema);
  rules->schema_ = std::move(schema);
  if (rules->root_.empty()) return nullptr;
  return rules;
}

Rules::Level Rules::compile_level(const JSONSchemaProps& props, const Schema& schema) {
  Level level;
  level.type = props.type;
  level.schema = &schema;
  for (const ValidationRule& given : props.x_kubernetes_validations) {
    Rule rule{given, cel::parse(given.rule), std::nullopt, false};
    if (rule.expression.ok()) rule.compares = cel::mentions(*rule.expression, kOldSelf);
    if (auto message = cel::parse(given.message_expression); !given.message_expression.empty() && message.ok()) {
      rule.message = std::move(*message);
    }
    level.rules.push_back(std::move(rule));
  }
  for (const auto& [name, property] : props.properties) {
    const auto found = schema.properties.find(name);
    if (found == schema.properties.end()) continue;
    if (Level below = compile_level(property, found->second); !below.empty()) {
      level.properties.emplace(name, std::move(below));
    }
  }
  if (props.items && props.items->schema && schema.items) {
    Level below = compile_level(*props.items->schema, *schema.items);
    for (Rule& rule : below.rules) rule.lacks_type = props.type != "array";
    if (!below.empty()) level.items = std::make_unique<Level>(std::move(below));
  }
  if (props.additional_properties && props.additional_properties->schema && schema.additional_properties) {
    Level below = compile_level(*props.additional_properties->schema, *schema.additional_properties);
    if (!below.empty()) level.others = std::make_unique<Level>(std::move(below));
  }
  return level;
}

void Rules::check(const Value& object, const Value* old, ErrorList& errors) const {
  Run run{errors};
  check_level(root_, object, old, Path(), run);
}

void Rules::check_defaults(const Path& at, ErrorList& errors) const {
  Run run{errors};
  check_defaults(root_, at, run);
}

void Rules::check_defaults(const Level& level, const Path& at, Run& run) {
  if (const Value* value = level.schema->default_value.get()) {
    // A default has to pass when an object is created, and when an update keeps it.
    check_level(level, *value, nullptr, at.child("default"), run);
    check_level(level, *value, value, at.child("default"), run);
  }
  if (level.items) check_defaults(*level.items, at.child("items"), run);
  for (const auto& [name, below] : level.properties) check_defaults(below, at.child("properties").key(name), run);
}

void Rules::check_level(const Level& level, const Value& value, const Value* old, const Path& at, Run& run) {
  if (value.is_null()) return;
  check_rules(level, value, old, at, run);
  const auto member_of = [](const Value* object, const std::string& name) {
    return object != nullptr ? object->find(name) : nullptr;
  };
  if (value.is_object()) {
    for (const auto& [name, below] : level.properties) {
      if (const Value* member = value.find(name)) {
        check_level(below, *member, member_of(old, name), at.child(name), run);
      }
    }
    if (!level.others) return;
    for (const auto& [name, member] : value.as_object()) {
      if (level.schema->properties.contains(name)) continue;
      check_level(*level.others, member, member_of(old, name), at.key(name), run);
    }
  } else if (value.is_array() && level.items) {
    // Elements without keys have no old values, so they are spared only while the whole list is unchanged.
    if (old != nullptr && level.schema->rules().list_type != "map" && *old == value) return;
    for (size_t i = 0; i < value.as_array().size(); ++i) {
      const Value& element = value.as_array()[i];
      check_level(*level.items, element, counterpart(old, element, *level.schema), at.index(i), run);
    }
  }
}

void Rules::check_rules(const Level& level, const Value& value, const Value* old, const Path& at, Run& run) {
  const bool unchanged = old != nullptr && *old == value;
  for (const Rule& rule : level.rules) {
    if (rule.lacks_type) {
      run.errors.invalid(shown(at), level.type,
                         "rule compiler initialization error: failed to convert to declType for CEL validation rules");
      return;
    }
    const bool old_is_optional = rule.given.optional_old_self.value_or(false);
    if (rule.compares ? old == nullptr && !old_is_optional : unchanged) continue;
    if (run.budget.exhausted()) return;
    const auto refuse = [&](const std::string& why) { run.errors.invalid(shown(at), level.type, why); };
    if (!rule.expression.ok()) {
      refuse(fmt::format("rule compile error: {}", rule.expression.status().message()));
      continue;
    }
    cel::Variables variables = {{kSelf, cel::Value::of(value, level.schema)}};
    if (old_is_optional) {
      cel::Optional before;
      if (old != nullptr) before.value = std::make_shared<const cel::Value>(cel::Value::of(*old, level.schema));
      variables.emplace_back(kOldSelf, before);
    } else if (old != nullptr) {
      variables.emplace_back(kOldSelf, cel::Value::of(*old, level.schema));
    }
    const auto result = cel::evaluate(*rule.expression, variables, run.budget);
    if (result.status().is(Reason::kForbidden)) {
      refuse(
          run.budget.exhausted()
              ? "validation failed due to running out of cost budget, no further validation rules will be run"
              : fmt::format("'{}': no further validation rules will be run due to call cost exceeds limit for rule: {}",
                            result.status().message(), rule_text(rule.given)));
      run.budget.spend(cel::kMaxRequestCost);
      return;
    }
    if (result.status().message() == "no such overload") {
      refuse(
          fmt::format("'no such overload': call arguments did not match a supported operator, function or macro "
                      "signature for rule: {}",
                      rule_text(rule.given)));
      continue;
    }
    if (!result.ok()) {
      refuse(fmt::format("{} evaluating rule: {}", result.status().message(), rule_text(rule.given)));
      continue;
    }
    if (const bool* held = result->as<bool>(); held != nullptr && *held) continue;
    std::string message = message_of(rule.given);
    if (rule.message) {
      const auto own = cel::evaluate(*rule.message, variables, run.budget);
      const std::string* text = own.ok() ? own->as<std::string>() : nullptr;
      const bool usable = text != nullptr && !trimmed(*text).empty() && !text->contains('\n');
      if (usable) message = trimmed(*text);
    }
    Path place = at;
    // ".spec.replicas"; brackets, which are rare there, stay as they are.
    for (const std::string_view step : split_list(rule.given.field_path, '.')) place = place.child(std::string(step));
    place = shown(place);
    const std::string reason = rule.given.reason ? *rule.given.reason : "FieldValueInvalid";
    const api::validation::BadValue refused = refused_value(level.type, value, run.errors.level());
    if (reason == "FieldValueForbidden") {
      run.errors.forbidden(place, message);
    } else if (reason == "FieldValueRequired") {
      run.errors.required(place, message);
    } else if (reason == "FieldValueDuplicate") {
      run.errors.duplicate(place, refused);
    } else {
      run.errors.invalid(place, refused, message);
    }
  }
}

}  // namespace trireme::apiserver::extensions
