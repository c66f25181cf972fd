#include "api/structural/validate.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "api/go_number.h"
#include "base/text.h"

namespace trireme::api::structural {
namespace {

using validation::BadValue;
using validation::ErrorList;
using validation::Path;

/// "integer" for 1, "number" for 1.5 and 1.0.
std::string_view type_of(const Value& value) {
  if (value.is_null()) return "null";
  if (value.is_bool()) return "boolean";
  if (value.is_string()) return "string";
  if (value.is_array()) return "array";
  if (value.is_object()) return "object";
  return value.is_int() ? "integer" : "number";
}

/// Whether `number` is whole, give or take what a division loses.
bool is_whole(double number) {
  constexpr double kMostExact = 9007199254740991.0;  // 2^53 - 1
  constexpr double kTolerance = 1e-9;
  if (!(std::abs(number) <= kMostExact)) return false;
  const double whole = std::trunc(number);
  return number == whole || (whole > 0 && (number - whole) / (number + whole) < kTolerance);
}

int64_t length_of(std::string_view text) { return static_cast<int64_t>(count_characters(text)); }

/// Whether an enumerated value allows `value`: numbers are compared in the type of the enumerated one, as upstream.
bool allows(const Value& enumerated, const Value& value) {
  if (enumerated.is_null() || value.is_null()) return false;
  if (enumerated.is_int() && value.is_double()) return enumerated.as_double() == std::trunc(value.as_double());
  return enumerated == value;
}

/// Upstream leaves the dot in front of members that a schema does not name.
std::string below(const std::string& name, std::string_view member, bool is_named = true) {
  return name.empty() && is_named ? std::string(member) : fmt::format("{}.{}", name, member);
}

/// Checks one value and all that is below it.
class Validator {
 public:
  Validator(const Path& root, ErrorList& errors) : root_(root), errors_(errors) {}

  /// `old` is the same part before an update, or null.
  void check(const Value& value, const Schema& schema, const std::string& name, const Value* old) {
    if (old == nullptr) return check_level(value, schema, name, nullptr);
    ErrorList found(errors_.level());
    Validator level(root_, found);
    level.check_level(value, schema, name, old);
    matches_ += level.matches_;
    if (!found.empty() && value != *old) errors_.append(std::move(found));
  }

 private:
  void check_level(const Value& value, const Schema& schema, const std::string& name, const Value* old) {
    const Rules& rules = schema.rules();
    check_type(value, schema, rules, name);
    if (!value.is_null()) {
      check_combinations(value, rules, name, old);
      if (value.is_string()) check_string(value.as_string(), rules, name);
      if (value.is_number()) check_number(value, rules, name);
      if (value.is_number() && rules.narrow) check_range(value, schema, name);
      if (value.is_array()) check_array(value.as_array(), schema, rules, name, old);
      matches_ += 3;
    }
    if (!rules.enumeration.empty()) check_enumeration(value, rules, name);
    if (value.is_object()) check_object(value, schema, rules, name, old);
  }

  Path field(std::string_view name) const {
    if (name.starts_with('.')) name.remove_prefix(1);
    if (name.empty()) return root_;
    return root_.str().empty() ? Path(name) : root_.child(name);
  }
  void type_error(const std::string& name, std::string_view type, std::string_view given) {
    errors_.type_invalid(field(name), given,
                         fmt::format("{} in body must be of type {}: {}", name, type, go_quote(given)));
  }
  void invalid(const Value& value, const std::string& name, std::string_view detail) {
    errors_.invalid(field(name), shown(value), fmt::format("{} in body {}", name, detail));
  }

  void check_type(const Value& value, const Schema& schema, const Rules& rules, const std::string& name) {
    const bool typed = schema.int_or_string || schema.type != ValueType::kAny || !rules.no_type.empty();
    if (!typed && rules.format.empty()) return;
    const std::string_view wanted = schema.int_or_string     ? "integer,string"
                                    : !rules.no_type.empty() ? std::string_view(rules.no_type)
                                                             : to_string(schema.type);
    const std::string_view given = type_of(value);
    if (value.is_null()) {
      if (typed && !schema.nullable) return type_error(name, wanted, given);
      ++matches_;
      return;
    }
    ++matches_;
    auto includes = [&](ValueType type) {
      return schema.int_or_string ? type == ValueType::kInteger || type == ValueType::kString : type == schema.type;
    };
    const bool is_numeric = includes(ValueType::kInteger) || includes(ValueType::kNumber);
    const bool fits = schema.int_or_string ? given == "integer" || given == "string" : given == wanted;
    if (fits || (given == "integer" && includes(ValueType::kNumber)) ||
        (given == "number" && includes(ValueType::kInteger) && is_whole(value.as_double()))) {
      ++matches_;
      return;
    }
    if (!rules.format.empty()) {
      // A format is a type of its own: of texts it is checked later, and nothing else has one.
      if (!value.is_string() && !value.is_array()) {
        return type_error(name, rules.format, value.is_int() ? "int64" : value.is_double() ? "float64" : "");
      }
      if (!is_numeric) {
        ++matches_;
        return;
      }
    }
    type_error(name, wanted, given);
  }

  void check_string(const std::string& text, const Rules& rules, const std::string& name) {
    ++matches_;
    if (rules.max_length && length_of(text) > *rules.max_length) {
      errors_.too_long(field(name), static_cast<size_t>(std::max<int64_t>(*rules.max_length, 0)));
    } else if (rules.min_length && length_of(text) < *rules.min_length) {
      invalid(text, name, fmt::format("should be at least {} chars long", *rules.min_length));
    } else if (rules.pattern && !re2::RE2::PartialMatch(text, *rules.pattern)) {
      invalid(text, name, fmt::format("should match '{}'", rules.pattern_text));
    }
    if (rules.format.empty()) return;
    ++matches_;
    if (!has_format(rules.format, text)) type_error(name, rules.format, text);
  }

  void check_range(const Value& value, const Schema& schema, const std::string& name) {
    if (!errors_.level().has(Feature::kNumberFormats)) return;
    const bool whole = schema.type == ValueType::kInteger;
    const double number = value.as_double();
    const bool fits =
        whole ? number >= std::numeric_limits<int32_t>::min() && number <= std::numeric_limits<int32_t>::max()
              : std::abs(number) <= std::numeric_limits<float>::max();
    if (!fits)
      refuse(fmt::format("Checked value must be of type {} in {}",
                         whole ? "integer with format int32" : "number with format float", name));
  }

  /// Integers are compared with the whole part of a bound.
  void check_number(const Value& value, const Rules& rules, const std::string& name) {
    matches_ += 2;
    const bool whole = value.is_int();
    auto part = [&](double bound) {
      constexpr double kMost = 9.2e18;  // an int64_t holds a little more
      return whole ? Value(static_cast<int64_t>(std::clamp(bound, -kMost, kMost))) : Value(bound);
    };
    auto text = [](const Value& bound) { return bound.is_int() ? to_json(bound) : go_number(bound.as_double()); };
    auto compare = [&](const Value& bound) {
      if (whole) return value.as_int() < bound.as_int() ? -1 : value.as_int() > bound.as_int() ? 1 : 0;
      return value.as_double() < bound.as_double() ? -1 : value.as_double() > bound.as_double() ? 1 : 0;
    };
    if (rules.multiple_of) {
      const double factor = *rules.multiple_of;
      // Upstream refuses 3 as a multiple of 0.5 and takes 3.0; here both are the same number.
      const bool by_whole = whole && factor >= 1;
      if (factor <= 0) {
        errors_.invalid(
            field(name), shown(part(factor)),
            fmt::format("factor MultipleOf declared for {} must be positive: {}", name, text(part(factor))));
      } else if (by_whole ? value.as_int() % part(factor).as_int() != 0 : !is_multiple(value.as_double(), factor)) {
        invalid(value, name, "should be a multiple of " + text(by_whole ? part(factor) : Value(factor)));
      }
    }
    if (rules.minimum) {
      const Value bound = part(*rules.minimum);
      if (compare(bound) < (rules.exclusive_minimum ? 1 : 0)) {
        invalid(value, name,
                fmt::format("should be greater than {}{}", rules.exclusive_minimum ? "" : "or equal to ", text(bound)));
      }
    }
    if (rules.maximum) {
      const Value bound = part(*rules.maximum);
      if (compare(bound) > (rules.exclusive_maximum ? -1 : 0)) {
        invalid(value, name,
                fmt::format("should be less than {}{}", rules.exclusive_maximum ? "" : "or equal to ", text(bound)));
      }
    }
  }
  static bool is_multiple(double number, double factor) {
    return is_whole(factor < 1 ? 1 / factor * number : number / factor);
  }

  void check_array(const Value::Array& array, const Schema& schema, const Rules& rules, const std::string& name,
                   const Value* old) {
    matches_ += 2;
    if (schema.items) {
      for (size_t i = 0; i < array.size(); ++i) {
        check(array[i], *schema.items, fmt::format("{}[{}]", name, i), old_element(rules, array[i], old));
      }
    }
    const auto size = static_cast<int64_t>(array.size());
    if (rules.min_items && size < *rules.min_items) {
      invalid(size, name, fmt::format("should have at least {} items", *rules.min_items));
    }
    if (rules.max_items && size > *rules.max_items) {
      errors_.too_many(field(name), array.size(), static_cast<size_t>(std::max<int64_t>(*rules.max_items, 0)));
    }
  }

  /// What an element was before. Only the elements of a map list have an identity: their keys.
  static const Value* old_element(const Rules& rules, const Value& element, const Value* old) {
    if (old == nullptr || !old->is_array()) return nullptr;
    const Value::Array& before = old->as_array();
    if (rules.list_type != "map") return nullptr;
    const auto same = std::ranges::find_if(before, [&](const Value& each) {
      return std::ranges::all_of(rules.list_map_keys, [&](const std::string& key) {
        const Value* mine = element.find(key);
        const Value* theirs = each.find(key);
        return mine != nullptr && theirs != nullptr ? *mine == *theirs : mine == theirs;
      });
    });
    return same != before.end() ? &*same : nullptr;
  }

  void check_enumeration(const Value& value, const Rules& rules, const std::string& name) {
    if (std::ranges::any_of(rules.enumeration, [&](const Value& each) { return allows(each, value); })) return;
    std::vector<std::string> texts;
    for (const Value& each : rules.enumeration) texts.push_back(each.is_string() ? each.as_string() : to_json(each));
    const std::vector<std::string_view> views(texts.begin(), texts.end());
    errors_.not_supported(field(name), shown(value), validation::Supported(std::span(views)));
  }

  void check_object(const Value& object, const Schema& schema, const Rules& rules, const std::string& name,
                    const Value* old) {
    ++matches_;
    const Value::Map& members = object.as_object();
    const auto size = static_cast<int64_t>(members.size());
    if (rules.min_properties && size < *rules.min_properties) {
      invalid(size, name, fmt::format("should have at least {} properties", *rules.min_properties));
    }
    if (rules.max_properties && size > *rules.max_properties) {
      errors_.too_many(field(name), members.size(), static_cast<size_t>(std::max<int64_t>(*rules.max_properties, 0)));
    }
    for (const auto& [key, member] : members) {
      const auto known = schema.properties.find(key);
      const bool is_known = known != schema.properties.end();
      if (is_known || schema.additional_properties) {
        check(member, is_known ? known->second : *schema.additional_properties, below(name, key, is_known),
              old != nullptr ? old->find(key) : nullptr);
      } else if (schema.additional_properties_refused) {
        errors_.invalid(field(name), key, fmt::format("{}.{} in body is a forbidden property", name, key));
      }
    }
    for (const std::string& key : rules.required) {
      if (object.find(key) == nullptr) errors_.required(field(below(name, key)));
    }
  }

  // Alternatives

  struct Outcome {
    ErrorList errors;
    int matches = 0;
    bool valid() const { return errors.empty(); }
  };
  Outcome try_with(const Value& value, const Schema& schema, const std::string& name, const Value* old) const {
    Outcome outcome{ErrorList(errors_.level())};
    Validator alternative(root_, outcome.errors);
    alternative.check_level(value, schema, name, old);
    outcome.matches = alternative.matches_;
    return outcome;
  }
  void take_over(Outcome outcome) {
    errors_.append(std::move(outcome.errors));
    matches_ += outcome.matches;
  }
  /// Upstream gives these errors no field.
  void refuse(std::string_view message) { errors_.invalid(root_.str().empty() ? Path("<nil>") : root_, "", message); }
  void refuse(const std::string& name, std::string_view detail) {
    refuse(fmt::format("{} must {}", go_quote(name), detail));
  }

  void check_combinations(const Value& value, const Rules& rules, const std::string& name, const Value* old) {
    ++matches_;
    auto closest = [](std::vector<Outcome>& outcomes) -> Outcome& {
      return *std::ranges::max_element(outcomes, {}, &Outcome::matches);
    };
    if (!rules.any_of.empty()) {
      std::vector<Outcome> outcomes;
      for (const Schema& each : rules.any_of) {
        outcomes.push_back(try_with(value, each, name, old));
        if (outcomes.back().valid()) break;
      }
      const bool any = outcomes.back().valid();
      if (!any) refuse(name, "validate at least one schema (anyOf)");
      take_over(std::move(any ? outcomes.back() : closest(outcomes)));
    }
    if (!rules.one_of.empty()) {
      std::vector<Outcome> outcomes;
      for (const Schema& each : rules.one_of) outcomes.push_back(try_with(value, each, name, old));
      const auto valid = std::ranges::count_if(outcomes, &Outcome::valid);
      if (valid == 0) refuse(name, "validate one and only one schema (oneOf). Found none valid");
      if (valid > 1) {
        refuse(name, fmt::format("validate one and only one schema (oneOf). Found {} valid alternatives", valid));
      } else {
        take_over(std::move(valid == 1 ? *std::ranges::find_if(outcomes, &Outcome::valid) : closest(outcomes)));
      }
    }
    if (!rules.all_of.empty()) {
      size_t valid = 0;
      for (const Schema& each : rules.all_of) {
        Outcome outcome = try_with(value, each, name, old);
        if (outcome.valid()) ++valid;
        take_over(std::move(outcome));
      }
      if (valid != rules.all_of.size()) {
        refuse(name, fmt::format("validate all the schemas (allOf){}", valid > 0 ? "" : ". None validated"));
      }
    }
    if (rules.negated && try_with(value, *rules.negated, name, old).valid()) {
      refuse(name, "not validate the schema (not)");
    }
  }

  const Path& root_;
  ErrorList& errors_;
  /// How many checks had something to do, counted as upstream does: when all alternatives fail, the faults of the one
  /// with the most are reported.
  int matches_ = 0;
};

}  // namespace

void validate(const Value& value, const Schema& schema, const Subject& subject, ErrorList& errors) {
  ErrorList found(errors.level());
  Validator(subject.root, found).check(value, schema, subject.name, subject.old);
  ErrorList distinct;  // Alternatives can report the same error several times.
  distinct.append_new(std::move(found));
  errors.append(std::move(distinct));
}

}  // namespace trireme::api::structural
