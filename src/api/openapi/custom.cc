#include "api/openapi/custom.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/openapi/paths.h"
#include "api/types/metav1.h"

namespace trireme::api::openapi {
namespace {

/// The member `metadata` of `Owner`: a reference, with the text that `Owner` has for it.
template <typename Owner>
Value metadata_property(Dialect dialect) {
  Value value = Value::object();
  for (const FieldInfo& field : type_info<Owner>().fields) {
    if (field.json_name != "metadata") continue;
    value["description"] = field.doc;
    std::string reference = schema_reference(field.type->schema_name, dialect);
    if (dialect == Dialect::kV2) {
      value["$ref"] = std::move(reference);
      break;
    }
    // In version 3 nothing may stand beside a reference.
    Value inner = Value::object();
    inner["$ref"] = std::move(reference);
    value["allOf"] = Value::Array{std::move(inner)};
  }
  return value;
}

void add_type_meta(Value& properties) {
  static const Value kApiVersion = parse_value(api_version_schema()).value_or(Value::object());
  static const Value kKind = parse_value(kind_schema()).value_or(Value::object());
  properties["apiVersion"] = kApiVersion;
  properties["kind"] = kKind;
}

/// The fields that field selectors may name besides those of metadata.
void add_selectable_fields(const CustomSchema& custom, Value& schema) {
  if (custom.selectable_fields.empty()) return;
  Value fields = Value::array();
  for (const std::string& path : custom.selectable_fields) {
    Value field = Value::object();
    field["fieldPath"] = path;
    fields.push_back(std::move(field));
  }
  schema["x-kubernetes-selectable-fields"] = std::move(fields);
}

Value group_version_kind(const ResourceInfo& resource, std::string_view kind) {
  Value value = Value::object();
  value["group"] = resource.group;
  value["version"] = resource.version;
  value["kind"] = kind;
  return Value::Array{std::move(value)};
}

bool is_true(const Value& schema, std::string_view name) {
  const Value* member = schema.find(name);
  return member != nullptr && member->is_bool() && member->as_bool();
}

template <typename Use>
void each_child(Value& schema, Use use) {
  if (Value* properties = schema.find("properties"); properties != nullptr && properties->is_object()) {
    for (auto& [name, property] : properties->as_object()) use(property);
  }
  for (const char* name : {"items", "additionalProperties"}) {
    if (Value* inner = schema.find(name); inner != nullptr && inner->is_object()) use(*inner);
  }
}

/// Takes the names of nullable members out of `required`: version 2 cannot say that they may be null.
void require_no_nullable(Value& schema) {
  Value* required = schema.find("required");
  if (required == nullptr || !required->is_array()) return;
  const Value* others = schema.find("additionalProperties");
  if (others != nullptr && others->is_object() && is_true(*others, "nullable")) {
    schema.erase("required");
    return;
  }
  const Value* properties = schema.find("properties");
  if (properties == nullptr) return;
  std::erase_if(required->as_array(), [&](const Value& name) {
    const Value* property = properties->find(name.string_or_empty());
    return property != nullptr && is_true(*property, "nullable");
  });
  if (required->as_array().empty()) schema.erase("required");
}

/// Version 2 has no alternatives, no null and no unknown members beside known ones. kubectl validates by it: what
/// cannot be said is left open, or kubectl would refuse valid objects.
void reduce_to_v2(Value& schema) {
  for (const char* name : {"allOf", "anyOf", "oneOf", "not", "default", "example", "externalDocs"}) schema.erase(name);
  const bool preserves = is_true(schema, "x-kubernetes-preserve-unknown-fields");
  const bool nullable = is_true(schema, "nullable");
  schema.erase("nullable");
  if (nullable || preserves) {
    schema.erase("properties");
    schema.erase("items");
  }
  const Value* type = schema.find("type");
  const std::string type_name(type != nullptr ? type->string_or_empty() : std::string_view());
  const bool open_array = type_name == "array" && schema.find("items") == nullptr;
  if (nullable || open_array || (preserves && type_name == "object")) schema.erase("type");
  require_no_nullable(schema);
  each_child(schema, reduce_to_v2);
}

/// Version 3 spells out an int-or-string as `anyOf`, which every client knows.
void spell_out_alternatives(Value& schema) {
  for (const char* name : {"example", "externalDocs"}) schema.erase(name);
  auto is_spelled_out = [](const Value& part) { return part.find("anyOf") != nullptr; };
  if (is_true(schema, "x-kubernetes-int-or-string") && !is_spelled_out(schema)) {
    const Value* all = schema.find("allOf");
    const bool inside =
        all != nullptr && all->is_array() && !all->as_array().empty() && is_spelled_out(all->as_array().front());
    if (!inside) {
      Value integer = Value::object();
      integer["type"] = "integer";
      Value text = Value::object();
      text["type"] = "string";
      schema["anyOf"] = Value::Array{std::move(integer), std::move(text)};
    }
  }
  each_child(schema, spell_out_alternatives);
}

/// What embedded resources have without their schema saying so.
void complete_embedded(Value& schema, Dialect dialect) {
  each_child(schema, [&](Value& child) { complete_embedded(child, dialect); });
  const bool open = dialect == Dialect::kV2 && is_true(schema, "x-kubernetes-preserve-unknown-fields");
  if (open || !is_true(schema, "x-kubernetes-embedded-resource")) return;
  Value& properties = schema["properties"];
  if (!properties.is_object()) properties = Value::object();
  add_type_meta(properties);
  properties["metadata"] = metadata_property<metav1::PartialObjectMetadata>(dialect);
  Value& required = schema["required"];
  if (!required.is_array()) required = Value::Array{};
  for (const char* name : {"kind", "apiVersion"}) {
    Value::Array& names = required.as_array();
    if (std::ranges::find(names, Value(name)) == names.end()) names.emplace_back(name);
  }
}

/// The definition's schema with what every resource has. In version 2 one that is open at its root is published without
/// members, because kubectl would refuse all others.
Value object_schema(const CustomSchema& custom, Dialect dialect) {
  Value schema = Value::object();
  schema["type"] = "object";
  Value given = custom.schema();
  const bool open = dialect == Dialect::kV2 && is_true(given, "x-kubernetes-preserve-unknown-fields");
  if (!given.is_object() || open) return schema;
  schema = std::move(given);
  if (dialect == Dialect::kV2) {
    reduce_to_v2(schema);
  } else {
    spell_out_alternatives(schema);
  }
  Value& properties = schema["properties"];
  if (!properties.is_object()) properties = Value::object();
  add_type_meta(properties);
  properties["metadata"] = metadata_property<metav1::PartialObjectMetadata>(dialect);
  complete_embedded(schema, dialect);
  return schema;
}

}  // namespace

void add_custom_schemas(const CustomSchema& custom, Dialect dialect, SchemaSet& schemas) {
  const ResourceInfo& resource = *custom.resource;
  Value schema = object_schema(custom, dialect);
  schema["x-kubernetes-group-version-kind"] = group_version_kind(resource, resource.kind);
  add_selectable_fields(custom, schema);
  schemas.add_text(resource.type->schema_name, to_json(schema));

  Value list = Value::object();
  list["type"] = "object";
  list["description"] = fmt::format("{} is a list of {}", resource.list_type->kind, resource.kind);
  list["required"] = Value::Array{Value("items")};
  Value& list_properties = list["properties"] = Value::object();
  add_type_meta(list_properties);
  list_properties["metadata"] = metadata_property<metav1::PartialObjectMetadataList>(dialect);
  Value items = Value::object();
  items["type"] = "array";
  Value item = Value::object();
  item["$ref"] = schema_reference(resource.type->schema_name, dialect);
  items["items"] = std::move(item);
  items["description"] = fmt::format("List of {}.", resource.resource);
  list_properties["items"] = std::move(items);
  list["x-kubernetes-group-version-kind"] = group_version_kind(resource, resource.list_type->kind);
  add_selectable_fields(custom, list);
  schemas.add_text(resource.list_type->schema_name, to_json(list));

  schemas.add(type_info<metav1::ObjectMeta>());
  schemas.add(type_info<metav1::ListMeta>());
  for (const TypeInfo* type : subresource_types(resource)) {
    if (type != resource.type) schemas.add(*type);
  }
}

}  // namespace trireme::api::openapi
