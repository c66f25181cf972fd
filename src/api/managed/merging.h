#pragma once

#include "api/managed/field_set.h"
#include "api/managed/shape.h"
#include "api/value.h"
#include "base/result.h"

namespace trireme::api::managed {

/// The fields that `value` sets.
FieldSet fields_of(const Value& value, const Shape& shape);

struct Comparison {
  FieldSet added;
  FieldSet modified;
  FieldSet removed;
  bool same() const { return added.empty() && modified.empty() && removed.empty(); }
};
Comparison compare(const Value& before, const Value& after, const Shape& shape);

/// `live` with what `applied` sets. Elements of merged lists are in the order of `applied`, with those that it does not
/// have where they were among their neighbours.
Value merged(const Value& live, const Value& applied, const Shape& shape);

/// `value` without the members and elements that belong to `fields`.
Value reduced(const Value& value, const FieldSet& fields, const Shape& shape);

/// `fields` with each declared member that has fields below it.
FieldSet with_parents(const FieldSet& fields, const Shape& shape);

/// `fields` with each atomic map or list in the place of the fields below it, which an earlier schema allowed.
FieldSet with_atomic_owned_whole(const FieldSet& fields, const Shape& shape);

/// BadRequest, with the path, when `applied` has members that the type does not declare, elements that cannot be
/// told apart, or another kind of value in the place of a map or list that is merged.
Status check_applied(const Value& applied, const Shape& shape, const std::string& path = "");

}  // namespace trireme::api::managed
