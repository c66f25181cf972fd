#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/managed/field_set.h"
#include "api/managed/shape.h"
#include "api/object.h"
#include "api/types/metav1.h"
#include "api/value.h"
#include "base/clock.h"
#include "base/result.h"

namespace trireme::api::managed {

using Entries = std::vector<metav1::ManagedFieldsEntry>;

/// Another version of the objects' kind, in which some manager's fields are noted.
struct OtherVersion {
  Shape shape;
  /// From the version of the request, and back to it.
  std::function<Result<Value>(const Value& object)> convert;
  std::function<Result<Value>(const Value& object)> convert_back;
};

/// A write: by whom, and in which form its objects are.
struct Write {
  std::string manager;
  std::string api_version;  ///< "apps/v1": of the objects that are compared.
  std::string subresource;
  WallTime now;
  Shape shape;
  FieldSet reset;  ///< What this endpoint does not write, so that nobody owns it by a request to it.
  /// Empty when the version is not served any more: then its managers are forgotten.
  std::function<std::optional<OtherVersion>(const std::string& api_version)> other_version;
  Value blank = Value::object();  ///< For applies: an object of the kind without any values.
};

/// What managedFields say after an update that made `after` of `before`. The writer owns what it has changed, and
/// others lose it. An object whose fields nobody has managed so far stays so, unless it is `created`: its `before` is
/// then an object without any values.
Entries after_update(const Entries& entries, const Value& before, const Value& after, bool created, const Write& write);

/// The same result, at less cost, for a new object of a built-in kind that has no managers yet.
Entries after_create(const Object& object, const Write& write);

struct Applied {
  Value object;  ///< Without defaults for what is new.
  Entries entries;
  bool changed = false;  ///< Else `object` is the live one.
};
/// Server-side apply: `live` with what `applied` sets, and without what the manager has applied before and no longer
/// does. Conflict, with a cause for each field, when another manager owns a field that would change, unless `force`.
/// BadRequest when `applied` does not fit the type.
Result<Applied> apply(const Entries& entries, const Value& live, const Value& applied, bool force, const Write& write);

/// Whether `entries` ask for all managers to be forgotten: a list with nothing in it.
bool asks_for_reset(const Entries& entries);

/// Whether each entry says all that it must.
bool are_complete(const Entries& entries);

/// Whether two lists differ in nothing but times.
bool same_but_for_times(const Entries& a, const Entries& b);

}  // namespace trireme::api::managed
