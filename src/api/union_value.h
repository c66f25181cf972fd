#pragma once

#include <algorithm>

#include "api/type_info.h"

namespace trireme::api {

/// Whether a value of a type with `json_union` holds none of what it may be, or an empty list: what a client writes as
/// `items: "a"` is there while the object is checked, and then neither sent nor stored.
inline bool holds_nothing(const TypeInfo& type, const void* value) {
  return std::ranges::all_of(type.fields, [&](const FieldInfo& field) {
    return field.shape != FieldShape::kPlain && field.ops->size(member_at(value, field)) == 0;
  });
}

/// The same of a field; false for other fields, and where there is no value.
inline bool is_empty_union(const FieldInfo& field, const void* member) {
  if (field.kind != FieldKind::kStruct || field.shape != FieldShape::kPointer || !field.type->json_union) return false;
  const void* value = field.ops->at(member, 0);
  return value != nullptr && holds_nothing(*field.type, value);
}

}  // namespace trireme::api
