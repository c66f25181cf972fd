#include "api/managed/shape.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "api/types/metav1.h"

namespace trireme::api::managed {
namespace {

/// Structs that upstream marks as +structType=atomic, by the end of their schema's name. apigen's test compares
/// them with level.tsv.
constexpr std::string_view kWholeStructs[] = {
    "admissionregistration.v1.MatchResources",
    "admissionregistration.v1.NamedRuleWithOperations",
    "admissionregistration.v1.ParamKind",
    "admissionregistration.v1.ParamRef",
    "admissionregistration.v1.Variable",
    "autoscaling.v1.CrossVersionObjectReference",
    "core.v1.ConfigMapKeySelector",
    "core.v1.EndpointAddress",
    "core.v1.EndpointPort",
    "core.v1.FileKeySelector",
    "core.v1.LocalObjectReference",
    "core.v1.NodeSelector",
    "core.v1.NodeSelectorTerm",
    "core.v1.ObjectFieldSelector",
    "core.v1.ObjectReference",
    "core.v1.ResourceFieldSelector",
    "core.v1.ScopeSelector",
    "core.v1.SecretKeySelector",
    "core.v1.SecretReference",
    "core.v1.TopologySelectorTerm",
    "core.v1.TypedLocalObjectReference",
    "discovery.v1.EndpointPort",
    "meta.v1.LabelSelector",
    "meta.v1.OwnerReference",
    "networking.v1.ServiceBackendPort",
    "rbac.v1.RoleRef",
    "rbac.v1.Subject",
};

bool is_whole(const TypeInfo& type) {
  // "io.k8s.api.core.v1.LocalObjectReference"
  const auto ends = [&](std::string_view end) { return type.schema_name.ends_with(end); };
  return std::ranges::any_of(kWholeStructs, ends);
}

/// The field that JSON calls `name`, also one of a struct that is inlined.
const FieldInfo* field_of(const TypeInfo& type, std::string_view name) {
  for (const FieldInfo& field : type.fields) {
    if (field.json_name == name) return &field;
    if (field.json_name.empty() && field.type != nullptr) {
      if (const FieldInfo* inner = field_of(*field.type, name)) return inner;
    }
  }
  return nullptr;
}

}  // namespace

Shape Shape::of(const TypeInfo& type) {
  Shape shape(Kind::kStruct);
  shape.type_ = &type;
  shape.whole_ = is_whole(type);
  shape.root_ = !type.kind.empty();  // Also within another object, as the claims of a stateful set are.
  return shape;
}

Shape Shape::of(const structural::Schema& schema) {
  Shape shape = of_schema(schema, false);
  shape.root_ = true;
  return shape;
}

Shape Shape::of_value(const FieldInfo& field) {
  if (field.kind == FieldKind::kStruct && !field.type->json_union) return of(*field.type);
  // Raw values are one field each; only the rest of a custom kind without schema is looked into.
  return Shape(field.kind == FieldKind::kRawJson && field.json_name.empty() ? Kind::kUnknown : Kind::kLeaf);
}

Shape Shape::of_field(const FieldInfo& field) {
  if (field.shape == FieldShape::kPlain || field.shape == FieldShape::kPointer) {
    Shape shape = of_value(field);
    if (!field.map_type.empty()) shape.whole_ = field.map_type == "atomic";
    return shape;
  }
  const bool list = field.shape == FieldShape::kSlice;
  Shape shape(list ? Kind::kList : Kind::kMap);
  shape.field_ = &field;
  // Where a list has no type of its own the strategy of patches tells it.
  const bool merges = field.list_type.empty() ? field.patch_strategy.starts_with("merge") : field.list_type != "atomic";
  shape.whole_ = list ? !merges : field.map_type == "atomic";
  return shape;
}

Shape Shape::of_schema(const structural::Schema& schema, bool open) {
  if (schema.int_or_string) return Shape(Kind::kLeaf);
  const bool untyped = schema.type == structural::ValueType::kAny && schema.preserve_unknown_fields;
  if (untyped && schema.properties.empty()) return Shape(Kind::kUnknown);
  Shape shape(Kind::kSchema);
  shape.schema_ = &schema;
  shape.whole_ = schema.atomic_map;
  shape.root_ = schema.embedded_resource;
  shape.open_ = open || schema.preserve_unknown_fields;
  return shape;
}

Shape::Merge Shape::merge(const Value& sample) const {
  if (whole_) return Merge::kWhole;
  switch (kind_) {
    case Kind::kLeaf:
      return Merge::kWhole;
    case Kind::kUnknown:
      return sample.is_object() ? Merge::kMap : Merge::kWhole;
    case Kind::kStruct:
    case Kind::kMap:
      return Merge::kMap;
    case Kind::kList:
      return field_->list_map_keys.empty() && field_->patch_merge_key.empty() ? Merge::kSet : Merge::kKeyed;
    case Kind::kSchema:
      break;
  }
  if (schema_->type == structural::ValueType::kArray) {
    const structural::Rules& rules = schema_->rules();
    if (rules.list_type == "set") return Merge::kSet;
    return rules.list_type == "map" ? Merge::kKeyed : Merge::kWhole;
  }
  const bool map = schema_->type == structural::ValueType::kObject || sample.is_object();
  return map ? Merge::kMap : Merge::kWhole;
}

bool Shape::declares(std::string_view member) const {
  if (root_ && (member == "metadata" || member == "apiVersion" || member == "kind")) return true;
  if (kind_ == Kind::kStruct) return field_of(*type_, member) != nullptr;
  if (kind_ != Kind::kSchema) return false;
  return schema_->properties.find(member) != schema_->properties.end();
}

bool Shape::takes(std::string_view member) const {
  if (kind_ == Kind::kStruct) return declares(member);
  if (kind_ != Kind::kSchema || declares(member)) return true;
  if (schema_->additional_properties || schema_->additional_properties_allowed) return true;
  // An object without properties takes any member, and pruning removes it afterwards.
  return !schema_->additional_properties_refused && (open_ || (!root_ && schema_->properties.empty()));
}

Shape Shape::member(std::string_view name) const {
  switch (kind_) {
    case Kind::kStruct: {
      const FieldInfo* field = field_of(*type_, name);
      return field != nullptr ? of_field(*field) : Shape(Kind::kLeaf);
    }
    case Kind::kMap:
      // The lists of a map of lists have one owner each.
      return field_->shape == FieldShape::kMapOfSlices ? Shape(Kind::kLeaf) : of_value(*field_);
    case Kind::kSchema: {
      if (root_ && name == "metadata") return of(type_info<metav1::ObjectMeta>());
      if (const auto found = schema_->properties.find(name); found != schema_->properties.end()) {
        return of_schema(found->second, open_);
      }
      return schema_->additional_properties ? of_schema(*schema_->additional_properties, open_) : Shape(Kind::kUnknown);
    }
    default:
      return Shape(Kind::kUnknown);
  }
}

Shape Shape::element() const {
  if (kind_ == Kind::kList) return of_value(*field_);
  if (kind_ == Kind::kSchema && schema_->items) return of_schema(*schema_->items, open_);
  return Shape(Kind::kUnknown);
}

Value Shape::key_default(std::string_view key) const {
  if (kind_ == Kind::kSchema) {
    const auto found = schema_->items->properties.find(key);
    const bool known = found != schema_->items->properties.end() && found->second.default_value;
    return known ? *found->second.default_value : Value();
  }
  const FieldInfo* field = field_->type != nullptr ? field_of(*field_->type, key) : nullptr;
  if (field == nullptr) return {};
  if (!field->default_json.empty()) return parse_value(field->default_json).value_or(Value());
  // As in OpenAPI, a field that is always written has its zero value as the default.
  if (field->shape != FieldShape::kPlain || field->omit_empty) return {};
  if (field->kind == FieldKind::kString) return {std::string()};
  return field->kind == FieldKind::kInt32 ? Value(int64_t{0}) : Value();
}

Result<std::string> Shape::branch_of(const Value& element) const {
  const Merge how = merge(element);
  if (how == Merge::kSet) return "v:" + to_json(element);
  if (how != Merge::kKeyed) return Status::bad_request("the type has no list with keys here");
  Value keys = Value::object();
  std::string_view missing;  // Some keys may be, as a device's shareID is.
  const auto add = [&](std::string_view key) {
    const Value* value = element.find(key);
    Value chosen = value != nullptr ? *value : key_default(key);
    if (value == nullptr && chosen.is_null()) {
      missing = key;
    } else {
      keys[key] = std::move(chosen);
    }
  };
  if (kind_ == Kind::kSchema) {
    for (const std::string& key : schema_->rules().list_map_keys) add(key);
  } else {
    for (const std::string_view key : key_names()) add(key);
  }
  if (keys.as_object().empty())
    return Status::bad_request(fmt::format("an element of a list lacks its key \"{}\"", missing));
  return "k:" + to_json(keys);
}

std::string Shape::branch_or_index(const Value& element, size_t index) const {
  auto branch = branch_of(element);
  return branch.ok() ? std::move(*branch) : fmt::format("i:{}", index);
}

std::span<const std::string_view> Shape::key_names() const {
  if (field_->list_map_keys.empty()) return {&field_->patch_merge_key, 1};
  return field_->list_map_keys;
}

}  // namespace trireme::api::managed
