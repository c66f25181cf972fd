#pragma once

#include <cstdint>
#include <string>

#include "api/time.h"
#include "api/type_info.h"
#include "api/union_value.h"

namespace trireme::api {

/// Whether JSON leaves the field out. Go's omitempty omits zero scalars and empty containers, but never a struct or a
/// type that marshals itself.
inline bool is_omitted(const FieldInfo& field, const void* member) {
  if (!field.omit_empty) return false;
  if (field.shape != FieldShape::kPlain) return field.ops->size(member) == 0 || is_empty_union(field, member);
  switch (field.kind) {
    case FieldKind::kBool:
      return !*static_cast<const bool*>(member);
    case FieldKind::kInt32:
      return *static_cast<const int32_t*>(member) == 0;
    case FieldKind::kInt64:
      return *static_cast<const int64_t*>(member) == 0;
    case FieldKind::kDouble:
      return *static_cast<const double*>(member) == 0;
    case FieldKind::kString:
    case FieldKind::kBytes:
      return static_cast<const std::string*>(member)->empty();
    case FieldKind::kTime:
      return field.omit_zero && static_cast<const Time*>(member)->is_zero();
    default:
      return false;
  }
}

}  // namespace trireme::api
