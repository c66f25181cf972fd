#include "cel/type.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace trireme::cel {
namespace {

using api::structural::Schema;
using api::structural::ValueType;

std::string_view read_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find_first_of("(){},:"));
  text.remove_prefix(word.size());
  return trimmed(word);
}

char read_mark(std::string_view& text) {
  const char mark = text.front();
  text.remove_prefix(1);
  return mark;
}

Type read_type(std::string_view& text) {
  Type type{.name = std::string(read_word(text))};
  if (text.starts_with('(')) {
    while (read_mark(text) != ')') type.parameters.push_back(read_type(text));
  } else if (text.starts_with('{')) {
    Type::Fields fields;
    while (read_mark(text) != '}') {
      const std::string name(read_word(text));
      read_mark(text);
      fields[name] = read_type(text);
    }
    return Type::object(std::move(type.name), std::move(fields));
  }
  return type;
}

Type sized(std::string name, uint64_t max_size, uint64_t min_json_size) {
  return {.name = std::move(name), .max_size = max_size, .min_json_size = min_json_size};
}

constexpr uint64_t kMaxContent = kMaxRequestBytes - 2;  // without quotes or brackets

uint64_t limit_or(const std::optional<int64_t>& limit, uint64_t factor, uint64_t otherwise) {
  return limit ? static_cast<uint64_t>(std::clamp<int64_t>(*limit, 0, INT64_MAX / 4)) * factor : otherwise;
}

/// The sizes are upstream's, because they decide which rules are accepted.
Type string_type(const api::structural::Rules& rules) {
  if (rules.format == "byte") return sized("bytes", limit_or(rules.max_length, 1, kMaxContent), 2);
  if (rules.format == "duration") return sized("duration", 32, 3);
  if (rules.format == "date") return sized("timestamp", 12, 12);
  if (rules.format == "date-time") return sized("timestamp", 32, 21);
  uint64_t longest = rules.enumeration.empty() ? kMaxContent : 0;
  for (const api::Value& each : rules.enumeration) longest = std::max<uint64_t>(longest, each.string_or_empty().size());
  return sized("string", limit_or(rules.max_length, 4, longest), 2);
}

void add_resource_fields(Type::Fields& fields, const std::string& name) {
  const Type text = string_type({});
  const auto metadata = fields.find("metadata");
  const bool declared = fields.contains("kind") && fields.contains("apiVersion") && metadata != fields.end() &&
                        metadata->second.fields && metadata->second.fields->contains("name") &&
                        metadata->second.fields->contains("generateName");
  if (declared) return;
  fields["kind"] = fields["apiVersion"] = text;
  fields["metadata"] = Type::object(name + ".metadata", {{"name", text}, {"generateName", text}});
}

Type object_type(const Schema& schema, const std::string& name, bool is_resource) {
  Type::Fields fields;
  uint64_t min_json_size = 2;
  for (const auto& [key, property] : schema.properties) {
    auto type = type_of(property, fmt::format("{}.{}", name, key), property.embedded_resource);
    if (!type) continue;
    if (!property.default_value && std::ranges::count(schema.rules().required, key) > 0) {
      min_json_size += key.size() + type->min_json_size + 4;  // quotes, colon and comma
    }
    fields.emplace(key, std::move(*type));
  }
  if (is_resource) add_resource_fields(fields, name);
  Type type = Type::object(name, std::move(fields));
  type.min_json_size = min_json_size;
  return type;
}

Type struct_type(const api::TypeInfo& info, const std::string& name, std::vector<const api::TypeInfo*>& open);

Type element_type(const api::FieldInfo& field, const std::string& name, std::vector<const api::TypeInfo*>& open) {
  using api::FieldKind;
  switch (field.kind) {
    case FieldKind::kBool:
      return Type{"bool"};
    case FieldKind::kInt32:
    case FieldKind::kInt64:
      return Type{"int"};
    case FieldKind::kDouble:
      return Type{"double"};
    case FieldKind::kString:
    case FieldKind::kDuration:
      return Type{"string"};
    case FieldKind::kBytes:
      return Type{"bytes"};
    case FieldKind::kTime:
    case FieldKind::kMicroTime:
      return Type{"timestamp"};
    case FieldKind::kStruct:
      return struct_type(*field.type, name, open);
    default:
      return Type();
  }
}

void add_fields(const api::TypeInfo& info, const std::string& name, std::vector<const api::TypeInfo*>& open,
                Type::Fields& fields) {
  for (const api::FieldInfo& field : info.fields) {
    if (field.json_name.empty()) {
      add_fields(*field.type, name, open, fields);
      continue;
    }
    const bool is_list = field.shape == api::FieldShape::kSlice || field.shape == api::FieldShape::kMapOfSlices;
    const bool is_map = field.shape == api::FieldShape::kMap || field.shape == api::FieldShape::kMapOfSlices;
    const std::string path =
        fmt::format("{}.{}{}{}", name, field.json_name, is_map ? ".@elem" : "", is_list ? ".@idx" : "");
    Type type = element_type(field, path, open);
    if (is_list) type = {"list", {std::move(type)}};
    if (is_map) type = {"map", {Type{"string"}, std::move(type)}};
    fields.emplace(field.json_name, std::move(type));
  }
}

/// `open` has the structs that contain this one. A struct that contains itself is dynamic there.
Type struct_type(const api::TypeInfo& info, const std::string& name, std::vector<const api::TypeInfo*>& open) {
  if (info.json_union || std::ranges::count(open, &info) > 0) return {};
  Type::Fields fields;
  if (!info.kind.empty()) fields["kind"] = fields["apiVersion"] = Type{"string"};
  open.push_back(&info);
  add_fields(info, name, open, fields);
  open.pop_back();
  return Type::object(name, std::move(fields));
}

}  // namespace

Type Type::parse(std::string_view text) { return read_type(text); }

Type Type::object(std::string name, Fields fields) {
  return {.name = std::move(name), .fields = std::make_shared<const Fields>(std::move(fields))};
}

std::string Type::to_string() const {
  if (is_any) return "any";
  if (parameters.empty()) return name;
  std::vector<std::string> shown;
  shown.reserve(parameters.size());
  for (const Type& each : parameters) shown.push_back(each.to_string());
  return fmt::format("{}({})", name, join_texts(shown, ", "));
}

std::optional<Type> type_of(const Schema& schema, const std::string& name, bool is_resource) {
  const api::structural::Rules& rules = schema.rules();
  if (schema.int_or_string) return sized("dyn", limit_or(rules.max_length, 4, kMaxContent), 1);
  if (schema.type == ValueType::kBoolean) return sized("bool", 0, 4);
  if (schema.type == ValueType::kInteger) return sized("int", 0, 1);
  if (schema.type == ValueType::kNumber) return sized("double", 0, 1);
  if (schema.type == ValueType::kString) return string_type(rules);
  const bool is_list = schema.type == ValueType::kArray;
  if (!is_list && schema.type != ValueType::kObject) return std::nullopt;
  if (!is_list && !schema.additional_properties) return object_type(schema, name, is_resource);
  const Schema* inner = is_list ? schema.items.get() : schema.additional_properties.get();
  auto element = inner != nullptr ? type_of(*inner, name + (is_list ? ".@idx" : ".@elem"), inner->embedded_resource)
                                  : std::nullopt;
  if (!element) return std::nullopt;
  const uint64_t fitting = kMaxContent / (element->min_json_size + (is_list ? 1 : 6));
  Type type =
      sized(is_list ? "list" : "map", limit_or(is_list ? rules.max_items : rules.max_properties, 1, fitting), 2);
  if (!is_list) type.parameters.push_back({"string"});
  type.parameters.push_back(std::move(*element));
  return type;
}

Type type_of(const api::TypeInfo& kind) {
  std::vector<const api::TypeInfo*> open;
  return struct_type(kind, std::string(kind.kind), open);
}

}  // namespace trireme::cel
