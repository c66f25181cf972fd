#include "api/structural/schema.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <map>
#include <mutex>

#include "api/codec.h"
#include "api/structural/validate.h"

namespace trireme::api::structural {
namespace {

bool is_narrow(const apiextensionsv1::JSONSchemaProps& props) {
  return (props.type == "integer" && props.format == "int32") || (props.type == "number" && props.format == "float");
}

using apiextensionsv1::JSONSchemaProps;
using apiextensionsv1::JSONSchemaPropsOrBool;

/// Memory that one pattern's automata may take.
constexpr int64_t kPatternMemory = 1 << 20;

constexpr std::string_view kTypeNames[] = {"", "object", "array", "string", "integer", "number", "boolean"};

Result<Value> parse_raw(const RawJson& raw) { return raw.empty() ? Value() : parse_value(raw.text); }

Result<Schema> compile_level(const JSONSchemaProps& props);

Result<std::unique_ptr<const Schema>> compile_child(const JSONSchemaProps& props) {
  TRY_ASSIGN(Schema schema, compile_level(props));
  return std::unique_ptr<const Schema>(std::make_unique<Schema>(std::move(schema)));
}

Result<std::vector<Schema>> compile_all(const std::vector<JSONSchemaProps>& list) {
  std::vector<Schema> compiled;
  for (const JSONSchemaProps& each : list) {
    TRY_ASSIGN(Schema schema, compile_level(each));
    compiled.push_back(std::move(schema));
  }
  return compiled;
}

/// What a level knows of those below it.
void note_child(Schema& schema, const Schema& child) {
  schema.has_defaults = schema.has_defaults || child.has_defaults || child.default_value != nullptr;
  schema.has_embedded = schema.has_embedded || child.has_embedded || child.embedded_resource;
  schema.has_unique_lists = schema.has_unique_lists || child.has_unique_lists;
}

Status compile_children(const JSONSchemaProps& props, Schema& schema) {
  schema.properties.reserve(props.properties.size());
  for (const auto& [name, each] : props.properties) {
    TRY_ASSIGN(Schema property, compile_level(each));
    if (schema.embedded_resource && name == "metadata" && each.default_) {
      // Metadata has its members without declaring them, so its default is not pruned.
      TRY_ASSIGN(Value whole, parse_raw(*each.default_));
      property.default_value = std::make_unique<const Value>(std::move(whole));
    }
    note_child(schema, property);
    schema.properties.emplace(name, std::move(property));
  }
  if (const auto& additional = props.additional_properties) {
    if (additional->schema) {
      TRY_ASSIGN(schema.additional_properties, compile_child(*additional->schema));
      note_child(schema, *schema.additional_properties);
    } else {
      schema.additional_properties_allowed = additional->allows;
      schema.additional_properties_refused = !additional->allows;
    }
  }
  if (props.items && props.items->schema) {
    TRY_ASSIGN(schema.items, compile_child(*props.items->schema));
    note_child(schema, *schema.items);
  }
  return {};
}

std::shared_ptr<const re2::RE2> make_pattern(const std::string& text) {
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kPatternMemory);
  return std::make_shared<const re2::RE2>(text, options);
}

/// What is wrong with a pattern, as Go's regexp package says it.
std::string_view go_error(re2::RE2::ErrorCode code) {
  using re2::RE2;
  switch (code) {
    case RE2::ErrorBadEscape:
      return "invalid escape sequence";
    case RE2::ErrorBadCharClass:
      return "invalid character class";
    case RE2::ErrorBadCharRange:
      return "invalid character class range";
    case RE2::ErrorMissingBracket:
      return "missing closing ]";
    case RE2::ErrorMissingParen:
      return "missing closing )";
    case RE2::ErrorUnexpectedParen:
      return "unexpected )";
    case RE2::ErrorTrailingBackslash:
      return "trailing backslash at end of expression";
    case RE2::ErrorRepeatArgument:
      return "missing argument to repetition operator";
    case RE2::ErrorRepeatSize:
      return "invalid repeat count";
    case RE2::ErrorRepeatOp:
      return "invalid nested repetition operator";
    case RE2::ErrorBadPerlOp:
      return "invalid or unsupported Perl syntax";
    case RE2::ErrorBadUTF8:
      return "invalid UTF-8";
    case RE2::ErrorBadNamedCapture:
      return "invalid named capture";
    default:
      return "expression nests too deeply";
  }
}

bool has_rules_of_its_own(const JSONSchemaProps& props) {
  return std::ranges::find(kTypeNames, props.type) == std::end(kTypeNames) || is_known_format(props.format) ||
         is_narrow(props) || props.x_kubernetes_list_type || !props.required.empty() || !props.enum_.empty() ||
         props.minimum || props.maximum || props.multiple_of || props.min_length || props.max_length ||
         props.min_items || props.max_items || props.min_properties || props.max_properties || !props.pattern.empty() ||
         !props.all_of.empty() || !props.any_of.empty() || !props.one_of.empty() || props.not_;
}

Result<std::shared_ptr<const Rules>> compile_rules(const JSONSchemaProps& props) {
  auto rules = std::make_unique<Rules>();
  if (std::ranges::find(kTypeNames, props.type) == std::end(kTypeNames)) rules->no_type = props.type;
  if (is_known_format(props.format)) rules->format = props.format;
  rules->narrow = is_narrow(props);
  if (props.x_kubernetes_list_type) rules->list_type = *props.x_kubernetes_list_type;
  rules->list_map_keys = props.x_kubernetes_list_map_keys;
  rules->required = props.required;
  for (const RawJson& each : props.enum_) {
    TRY_ASSIGN(Value value, parse_raw(each));
    rules->enumeration.push_back(std::move(value));
  }
  rules->minimum = props.minimum;
  rules->maximum = props.maximum;
  rules->multiple_of = props.multiple_of;
  rules->exclusive_minimum = props.exclusive_minimum;
  rules->exclusive_maximum = props.exclusive_maximum;
  rules->min_length = props.min_length;
  rules->max_length = props.max_length;
  rules->min_items = props.min_items;
  rules->max_items = props.max_items;
  rules->min_properties = props.min_properties;
  rules->max_properties = props.max_properties;
  if (!props.pattern.empty()) {
    rules->pattern = make_pattern(props.pattern);
    if (!rules->pattern->ok()) return Status::bad_request("pattern: " + rules->pattern->error());
    rules->pattern_text = props.pattern;
  }
  TRY_ASSIGN(rules->all_of, compile_all(props.all_of));
  TRY_ASSIGN(rules->any_of, compile_all(props.any_of));
  TRY_ASSIGN(rules->one_of, compile_all(props.one_of));
  if (props.not_) {
    TRY_ASSIGN(rules->negated, compile_child(*props.not_));
  }
  return std::shared_ptr<const Rules>(std::move(rules));
}

/// Equal for levels with equal rules: the encoding of the level without its description and children.
std::string key_of_rules(const JSONSchemaProps& props) {
  static const std::vector<FieldInfo> kFields = [] {
    constexpr std::string_view kLeftOut[] = {"description",          "properties", "items",
                                             "additionalProperties", "default",    "x-kubernetes-validations"};
    const auto all = type_info<JSONSchemaProps>().fields;
    std::vector<FieldInfo> fields(all.begin(), all.end());
    std::erase_if(fields, [&](const FieldInfo& field) { return std::ranges::count(kLeftOut, field.json_name) > 0; });
    return fields;
  }();
  TypeInfo part = type_info<JSONSchemaProps>();
  part.fields = kFields;
  std::string key;
  append_json(part, &props, key);
  return key;
}

/// Most rules and patterns occur many times, within a definition and among definitions.
Result<std::shared_ptr<const Rules>> shared_rules(const JSONSchemaProps& props) {
  static std::mutex mutex;
  static std::map<std::string, std::weak_ptr<const Rules>> known;
  static size_t size_after_sweep = 0;
  std::string key = key_of_rules(props);
  {
    const std::scoped_lock lock(mutex);
    const auto found = known.find(key);
    if (auto rules = found != known.end() ? found->second.lock() : nullptr) return rules;
  }
  TRY_ASSIGN(std::shared_ptr<const Rules> rules, compile_rules(props));
  constexpr size_t kLongestKey = 1024;
  if (key.size() > kLongestKey) return rules;
  const std::scoped_lock lock(mutex);
  known.insert_or_assign(std::move(key), rules);
  if (known.size() > 2 * size_after_sweep) {
    std::erase_if(known, [](const auto& entry) { return entry.second.expired(); });
    size_after_sweep = known.size();
  }
  return rules;
}

Result<Schema> compile_level(const JSONSchemaProps& props) {
  Schema schema;
  const auto name = std::ranges::find(kTypeNames, props.type);
  if (name != std::end(kTypeNames)) schema.type = static_cast<ValueType>(name - std::begin(kTypeNames));
  schema.nullable = props.nullable;
  schema.int_or_string = props.x_kubernetes_int_or_string;
  schema.embedded_resource = props.x_kubernetes_embedded_resource;
  schema.atomic_map = props.x_kubernetes_map_type && *props.x_kubernetes_map_type == "atomic";
  schema.preserve_unknown_fields = props.x_kubernetes_preserve_unknown_fields.value_or(false);
  TRY(compile_children(props, schema));
  if (props.default_) {
    TRY_ASSIGN(Value value, parse_raw(*props.default_));
    prune(value, schema, false, nullptr);  // those in additionalProperties are accepted as they are
    schema.default_value = std::make_unique<const Value>(std::move(value));
  }
  const auto& list_type = props.x_kubernetes_list_type;
  if (list_type && (*list_type == "set" || *list_type == "map")) schema.has_unique_lists = true;
  if (has_rules_of_its_own(props)) {
    TRY_ASSIGN(schema.own_rules, shared_rules(props));
  }
  return schema;
}

}  // namespace

Status check_regexp(const std::string& text) {
  const auto pattern = make_pattern(text);
  if (pattern->ok()) return {};
  return Status::bad_request(
      fmt::format("error parsing regexp: {}: `{}`", go_error(pattern->error_code()), pattern->error_arg()));
}

std::string_view to_string(ValueType type) { return kTypeNames[static_cast<size_t>(type)]; }

Schema::Schema() = default;

const Rules& Schema::rules() const {
  static const Rules kNone;
  return own_rules ? *own_rules : kNone;
}

Result<std::shared_ptr<const Schema>> compile(const JSONSchemaProps& props) {
  TRY_ASSIGN(Schema schema, compile_level(props));
  return std::shared_ptr<const Schema>(std::make_shared<Schema>(std::move(schema)));
}

}  // namespace trireme::api::structural
