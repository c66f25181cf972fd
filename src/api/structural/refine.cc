// What becomes of objects before they are looked at: pruning, the metadata of embedded resources, defaults.
#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/structural/resource_members.h"
#include "api/structural/schema.h"
#include "api/structural/validate.h"
#include "api/types/metav1.h"

namespace trireme::api::structural {
namespace {

/// A chain on the stack that becomes text only for what is reported.
struct Place {
  const Place* parent = nullptr;
  std::string_view name;  // of a member, which may be ""; without data for an element
  size_t index = 0;

  std::string to_string() const {
    std::string text = parent != nullptr ? parent->to_string() : "";
    if (name.data() == nullptr) return parent != nullptr ? text + fmt::format("[{}]", index) : text;
    if (!text.empty()) text += '.';
    return text.append(name);
  }
};

/// Calls `use` with each member or element of `value` that `schema` says something of, its schema (null for members
/// that are allowed without one) and its place. Returns the names of the members that `schema` does not know.
template <typename Use>
std::vector<std::string> each_below(Value& value, const Schema& schema, bool resource, const Place& place, Use use) {
  std::vector<std::string> unknown;
  if (value.is_object()) {
    const bool others = schema.additional_properties_allowed || schema.additional_properties_refused;
    for (auto& [name, member] : value.as_object()) {
      if (resource && is_resource_member(name)) continue;
      const Place here{&place, name};
      if (const auto known = schema.properties.find(name); known != schema.properties.end()) {
        use(member, &known->second, here);
      } else if (schema.additional_properties || others) {
        use(member, schema.additional_properties.get(), here);
      } else {
        unknown.push_back(name);
      }
    }
  } else if (value.is_array()) {
    size_t index = 0;
    for (Value& element : value.as_array()) use(element, schema.items.get(), Place{&place, {}, index++});
  }
  return unknown;
}

class Pruner {
 public:
  explicit Pruner(std::vector<std::string>* removed) : removed_(removed) {}

  /// `schema` is null where nothing is specified.
  void prune(Value& value, const Schema* schema, bool resource, const Place& place) {
    static const Schema kNothing;
    if (schema == nullptr) schema = &kNothing;
    resource = resource || schema->embedded_resource;
    if (schema->preserve_unknown_fields) return keep(value, schema, resource, place);
    const std::vector<std::string> unknown =
        each_below(value, *schema, resource, place,
                   [&](Value& below, const Schema* its, const Place& here) { prune(below, its, false, here); });
    for (const std::string& name : unknown) {
      if (removed_ != nullptr) removed_->push_back(Place{&place, name}.to_string());
      value.erase(name);
    }
  }

 private:
  /// Below a level that preserves unknown fields: only what is specified there is pruned. An array hands this on to its
  /// elements.
  void keep(Value& value, const Schema* schema, bool resource, const Place& place) {
    if (schema == nullptr) return;
    resource = resource || schema->embedded_resource;
    const bool is_array = value.is_array();
    each_below(value, *schema, resource, place, [&](Value& below, const Schema* its, const Place& here) {
      if (is_array) {
        keep(below, its, false, here);
      } else {
        prune(below, its, false, here);
      }
    });
  }

  std::vector<std::string>* removed_;
};

/// The path in `unknown field "PATH"`.
std::string_view path_in_note(std::string_view note) {
  const size_t begin = note.find('"');
  const size_t end = note.rfind('"');
  return begin == std::string_view::npos || begin == end ? note : note.substr(begin + 1, end - begin - 1);
}

class EmbeddedCleaner {
 public:
  EmbeddedCleaner(IllTyped ill_typed, std::vector<std::string>* removed) : ill_typed_(ill_typed), removed_(removed) {}

  Status clean(Value& value, const Schema& schema, const Place& place) {
    if (schema.embedded_resource && value.is_object()) {
      for (const char* name : {"apiVersion", "kind"}) {
        const Value* text = value.find(name);
        if (text == nullptr || text->is_string()) continue;
        TRY(refuse(Place{&place, name}, *text, "must be a string"));
        value.erase(name);
      }
      if (Value* metadata = value.find("metadata")) TRY(clean_metadata(*metadata, Place{&place, "metadata"}));
    }
    if (!schema.has_embedded) return {};
    Status status;
    each_below(value, schema, schema.embedded_resource, place, [&](Value& below, const Schema* its, const Place& here) {
      if (its != nullptr && status.ok()) status = clean(below, *its, here);
    });
    return status;
  }

 private:
  /// OK when it is dropped instead.
  Status refuse(const Place& place, const Value& value, std::string_view why) const {
    if (ill_typed_ == IllTyped::kDrop) return {};
    return Status::bad_request(fmt::format("{}: Invalid value: {}: {}", place.to_string(), shown(value).text(), why));
  }

  Status clean_metadata(Value& metadata, const Place& place) {
    if (metadata.is_null()) metadata = Value::object();
    metav1::ObjectMeta typed;
    DecodeNotes notes;
    const TypeInfo& type = type_info<metav1::ObjectMeta>();
    if (Status parsed = parse_json(type, to_json(metadata), &typed, &notes); !parsed.ok()) {
      TRY(refuse(place, metadata, parsed.message()));
      drop_ill_typed(metadata);
      typed = metav1::ObjectMeta();
      notes = DecodeNotes();
      TRY(parse_json(type, to_json(metadata), &typed, &notes));
    }
    if (removed_ != nullptr) {
      for (const std::string& note : notes.unknown) {
        removed_->push_back(place.to_string() + "." + std::string(path_in_note(note)));
      }
    }
    TRY_ASSIGN(metadata, to_value(type, &typed));
    if (const Value* created = metadata.find("creationTimestamp"); created != nullptr && created->is_null()) {
      metadata.erase("creationTimestamp");
    }
    return {};
  }

  /// Leaves the members that metadata can be read with.
  static void drop_ill_typed(Value& metadata) {
    if (!metadata.is_object()) metadata = Value::object();
    std::erase_if(metadata.as_object(), [](const auto& member) {
      Value alone = Value::object();
      alone[member.first] = member.second;
      metav1::ObjectMeta ignored;
      return !parse_json(type_info<metav1::ObjectMeta>(), to_json(alone), &ignored).ok();
    });
  }

  IllTyped ill_typed_;
  std::vector<std::string>* removed_;
};

bool must_not_be_null(const Value& value, const Schema& schema) { return value.is_null() && !schema.nullable; }

}  // namespace

void prune(Value& value, const Schema& schema, bool resource, std::vector<std::string>* removed) {
  const size_t before = removed != nullptr ? removed->size() : 0;
  Pruner(removed).prune(value, &schema, resource, Place());
  if (removed != nullptr) std::sort(removed->begin() + static_cast<ptrdiff_t>(before), removed->end());
}

Status clean_embedded(Value& value, const Schema& schema, IllTyped ill_typed, std::vector<std::string>* removed) {
  return EmbeddedCleaner(ill_typed, removed).clean(value, schema, Place());
}

void apply_defaults(Value& object, const Schema& schema, Nulls forbidden) {
  // Validation accepts a null where the schema names no type.
  const auto removes = [&](const Schema& its) {
    return forbidden == Nulls::kRemove || (its.type == ValueType::kAny && !its.int_or_string);
  };
  if (object.is_object()) {
    std::vector<std::string> nulls;
    for (const auto& [name, property] : schema.properties) {
      Value* member = object.find(name);
      if (property.default_value && (member == nullptr || must_not_be_null(*member, property))) {
        object[name] = *property.default_value;
        member = object.find(name);
      } else if (member != nullptr && must_not_be_null(*member, property) && removes(property)) {
        nulls.push_back(name);
      }
      if (member != nullptr) apply_defaults(*member, property, forbidden);
    }
    if (schema.additional_properties) {
      const Schema& others = *schema.additional_properties;
      for (auto& [name, member] : object.as_object()) {
        if (schema.properties.contains(name)) continue;
        if (must_not_be_null(member, others)) {
          if (others.default_value) {
            member = *others.default_value;
          } else if (removes(others)) {
            nulls.push_back(name);
          }
        }
        apply_defaults(member, others, forbidden);
      }
    }
    for (const std::string& name : nulls) object.erase(name);
  } else if (object.is_array() && schema.items) {
    for (Value& element : object.as_array()) {
      if (must_not_be_null(element, *schema.items) && schema.items->default_value) {
        element = *schema.items->default_value;
      }
      apply_defaults(element, *schema.items, forbidden);
    }
  }
}

}  // namespace trireme::api::structural
