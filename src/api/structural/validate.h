#pragma once

#include "api/structural/schema.h"
#include "api/validation/field.h"

namespace trireme::api::structural {

/// What errors say of the value that is validated.
struct Subject {
  validation::Path root;       ///< In front of the fields that errors name: "status" when a status is validated alone.
  std::string name;            ///< What messages call the value; empty for a whole object.
  const Value* old = nullptr;  ///< Before an update: parts that stay as they are have no faults (KEP-4008).
};

/// Whether `value` is as `schema` asks, with upstream's texts. Sets, maps and embedded resources have checks of their
/// own below.
void validate(const Value& value, const Schema& schema, const Subject& subject, validation::ErrorList& errors);

/// Whether the elements of sets, and the keys of lists that are maps, are unique.
void check_lists(const Value& value, const Schema& schema, const validation::Path& at, validation::ErrorList& errors);
/// Whether embedded resources have a kind, an apiVersion and sound metadata.
void check_embedded(const Value& value, const Schema& schema, const validation::Path& at,
                    validation::ErrorList& errors);

/// Whether upstream checks `format`; others are ignored.
bool is_known_format(std::string_view format);
/// Whether `text` has `format`; everything has one that is not known.
bool has_format(std::string_view format, std::string_view text);

/// How errors show a value: a number as Go prints it (`1e+06`), anything else as JSON.
validation::BadValue shown(const Value& value);
/// A value as Go prints it with %v: `map[a:1 b:[x <nil>]]`.
std::string plain_text(const Value& value);

}  // namespace trireme::api::structural
