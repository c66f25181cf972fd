// What validation asks of lists and embedded resources besides their schemas.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "api/names.h"
#include "api/object.h"
#include "api/structural/validate.h"
#include "api/types/metav1.h"
#include "api/validation/meta.h"
#include "base/text.h"

namespace trireme::api::structural {
namespace {

using validation::ErrorList;
using validation::Path;

/// Calls `use` with each part of `value` that has a schema, the schema and the part's path.
template <typename Use>
void each_part(const Value& value, const Schema& schema, const Path& at, Use use) {
  if (value.is_object()) {
    for (const auto& [name, member] : value.as_object()) {
      if (const auto known = schema.properties.find(name); known != schema.properties.end()) {
        use(member, known->second, at.str().empty() ? Path(name) : at.child(name));
      } else if (schema.additional_properties) {
        use(member, *schema.additional_properties, at.key(name));
      }
    }
  } else if (value.is_array() && schema.items) {
    for (size_t i = 0; i < value.as_array().size(); ++i) use(value.as_array()[i], *schema.items, at.index(i));
  }
}

/// Repeated elements; each is reported once.
void check_unique(const Value::Array& array, const Rules& rules, const Path& at, ErrorList& errors) {
  const bool is_map = rules.list_type == "map";
  if (is_map) {
    const auto odd =
        std::ranges::find_if(array, [](const Value& each) { return !each.is_null() && !each.is_object(); });
    if (odd != array.end()) {
      const auto index = static_cast<size_t>(odd - array.begin());
      return errors.invalid(at.index(index), shown(*odd), "must be an object for an array of list-type map");
    }
  }
  std::map<std::string, int> seen;
  for (size_t i = 0; i < array.size(); ++i) {
    Value keys = Value::object();
    if (is_map) {
      for (const std::string& key : rules.list_map_keys) {
        if (const Value* part = array[i].find(key)) keys[key] = *part;
      }
    }
    const Value& identity = is_map ? keys : array[i];
    if (++seen[to_json(identity)] == 2) errors.duplicate(at.index(i), shown(identity));
  }
}

void check_metadata(const Value& metadata, const Path& path, ErrorList& errors) {
  auto typed = from_value(type_info<metav1::ObjectMeta>(), metadata);
  if (!typed.ok()) return errors.invalid(path, shown(metadata), typed.status().message());
  metav1::ObjectMeta& meta = *typed->as<metav1::ObjectMeta>();
  if (meta.name.empty()) meta.name = "unnamed";  // it may be missing
  validation::check_object_meta(meta, !meta.namespace_.empty(), validation::NameRule::kPathSegment, path, errors,
                                validation::ShortFinalizers::kAny);
}

void check_resource(const Value& object, const Path& path, ErrorList& errors) {
  /// Whether there is a text to look at.
  auto is_given = [&](const char* name) {
    const Value* text = object.find(name);
    if (text == nullptr) {
      errors.required(path.child(name));
    } else if (text->string_or_empty().empty()) {
      errors.invalid(path.child(name), shown(*text), text->is_string() ? "must not be empty" : "must be a string");
    }
    return text != nullptr && !text->string_or_empty().empty();
  };
  if (is_given("apiVersion")) {
    const std::string& version = object.find("apiVersion")->as_string();
    if (std::ranges::count(version, '/') > 1) {
      errors.invalid(path.child("apiVersion"), version, "unexpected GroupVersion string: " + version);
    }
  }
  if (is_given("kind")) {
    const std::string& kind = object.find("kind")->as_string();
    if (const NameErrors problems = check_dns1035_label(lowered(kind)); !problems.empty()) {
      errors.invalid(path.child("kind"), kind,
                     fmt::format("may have mixed case, but should otherwise match: {}", join_texts(problems, ",")));
    }
  }
  if (const Value* metadata = object.find("metadata")) check_metadata(*metadata, path.child("metadata"), errors);
}

}  // namespace

void check_lists(const Value& value, const Schema& schema, const Path& at, ErrorList& errors) {
  if (!schema.has_unique_lists) return;
  const Rules& rules = schema.rules();
  if (value.is_array() && (rules.list_type == "set" || rules.list_type == "map")) {
    check_unique(value.as_array(), rules, at, errors);
  }
  each_part(value, schema, at,
            [&](const Value& part, const Schema& its, const Path& place) { check_lists(part, its, place, errors); });
}

void check_embedded(const Value& value, const Schema& schema, const Path& at, ErrorList& errors) {
  if (schema.embedded_resource && value.is_object()) check_resource(value, at, errors);
  if (!schema.has_embedded) return;
  each_part(value, schema, at,
            [&](const Value& part, const Schema& its, const Path& place) { check_embedded(part, its, place, errors); });
}

}  // namespace trireme::api::structural
