#include "api/managed/created.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "api/managed/shape.h"
#include "api/omitted.h"
#include "api/validation/equal.h"

namespace trireme::api::managed {
namespace {

/// The keys of lists and the elements of sets are strings or 32-bit integers in all built-in kinds.
Value key_value(const FieldInfo& field, const void* value) {
  if (value != nullptr && field.kind == FieldKind::kString) return {*static_cast<const std::string*>(value)};
  if (value != nullptr && field.kind == FieldKind::kInt32) return {int64_t{*static_cast<const int32_t*>(value)}};
  return {};
}

void add_keys(const Shape& list, const TypeInfo& type, const void* element, Value& keys) {
  for (const FieldInfo& field : type.fields) {
    const void* member = member_at(element, field);
    if (field.json_name.empty()) {
      add_keys(list, *field.type, member, keys);
    } else if (std::ranges::count(list.key_names(), field.json_name) > 0 && !is_omitted(field, member)) {
      keys[field.json_name] = key_value(field, field.shape == FieldShape::kPlain ? member : field.ops->at(member, 0));
    }
  }
}

/// `blank` is the same struct within a blank object, or null if a blank object does not have it.
void add_struct_fields(const TypeInfo& type, const void* object, const void* blank, FieldSet& out);

/// The fields below one value of `field`. `value` may be null.
FieldSet value_fields(const FieldInfo& field, const Shape& shape, const void* value, const void* blank = nullptr) {
  FieldSet out;
  if (value != nullptr && shape.merge({}) != Shape::Merge::kWhole) add_struct_fields(*field.type, value, blank, out);
  return out;
}

FieldSet list_fields(const FieldInfo& field, const Shape& shape, const void* list) {
  std::map<std::string, const void*> elements;
  for (size_t i = 0; i < field.ops->size(list); ++i) {
    const void* element = field.ops->at(list, i);
    Value identity = key_value(field, element);
    if (field.kind == FieldKind::kStruct) add_keys(shape, *field.type, element, identity);
    const auto [entry, is_new] = elements.try_emplace(shape.branch_or_index(identity, i), element);
    if (!is_new) entry->second = nullptr;  // Elements with the same key are one field, with nothing below it.
  }
  FieldSet out;
  const Shape inner = shape.element();
  for (const auto& [branch, element] : elements) out.attach(branch, true, value_fields(field, inner, element));
  return out;
}

FieldSet map_fields(const FieldInfo& field, const Shape& shape, const void* map) {
  FieldSet out;
  auto add = [&](std::string_view key, const void* value) {
    out.attach(member_branch(key), true, value_fields(field, shape.member(key), value));
  };
  field.ops->each(map, &add, [](void* context, std::string_view key, const void* value) {
    (*static_cast<decltype(add)*>(context))(key, value);
  });
  return out;
}

FieldSet fields_below(const FieldInfo& field, const void* member, const void* blank) {
  const Shape shape = Shape::of_field(field);
  if (shape.merge({}) == Shape::Merge::kWhole) return {};
  if (field.shape == FieldShape::kPlain) return value_fields(field, shape, member, blank);
  if (field.shape == FieldShape::kPointer) return value_fields(field, shape, field.ops->at(member, 0));
  return field.shape == FieldShape::kSlice ? list_fields(field, shape, member) : map_fields(field, shape, member);
}

void add_struct_fields(const TypeInfo& type, const void* object, const void* blank, FieldSet& out) {
  for (const FieldInfo& field : type.fields) {
    const void* member = member_at(object, field);
    const void* blank_member = blank != nullptr ? member_at(blank, field) : nullptr;
    if (field.json_name.empty()) {
      add_struct_fields(*field.type, member, blank_member, out);
    } else if (!is_omitted(field, member)) {
      FieldSet below = fields_below(field, member, blank_member);
      const bool added = blank == nullptr || is_omitted(field, blank_member);
      const bool modified =
          !added && below.empty() && !validation::semantic_equal(with_only_field(type, field), object, blank);
      out.attach(member_branch(field.json_name), added || modified, std::move(below));
    }
  }
}

}  // namespace

FieldSet created_fields(const Object& object) {
  FieldSet out;
  add_struct_fields(object.type(), object.data(), Object(object.type()).data(), out);
  return out;
}

}  // namespace trireme::api::managed
