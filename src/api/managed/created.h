#pragma once

#include "api/managed/field_set.h"
#include "api/object.h"

namespace trireme::api::managed {

/// The fields that `compare` reports as added or modified between a blank object and `object`, of a built-in kind.
/// Reads the struct through its field table, which is much cheaper than converting it to a Value.
FieldSet created_fields(const Object& object);

}  // namespace trireme::api::managed
