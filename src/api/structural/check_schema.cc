#include "api/structural/check_schema.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec.h"
#include "api/structural/field_path.h"
#include "api/structural/resource_members.h"
#include "api/structural/schema.h"
#include "api/structural/validate.h"
#include "api/validation/meta.h"
#include "api/validation/shown_json.h"

namespace trireme::api::structural {
namespace {

using apiextensionsv1::JSONSchemaProps;
using validation::BadValue;
using validation::ErrorList;
using validation::Path;

/// Nested deeper than this are refused: every walk follows the schema's levels.
constexpr int kMaxDepth = 100;

bool preserves(const JSONSchemaProps& schema) { return schema.x_kubernetes_preserve_unknown_fields.value_or(false); }

const JSONSchemaProps* items_of(const JSONSchemaProps& schema) {
  return schema.items && schema.items->schema ? &*schema.items->schema : nullptr;
}

const JSONSchemaProps* others_of(const JSONSchemaProps& schema) {
  return schema.additional_properties && schema.additional_properties->schema ? &*schema.additional_properties->schema
                                                                              : nullptr;
}

/// Calls `use` with each part of allOf, anyOf, oneOf and not.
template <typename Use>
void each_combination(const JSONSchemaProps& schema, const Path& at, Use use) {
  auto list = [&](const std::vector<JSONSchemaProps>& parts, std::string_view name) {
    for (size_t i = 0; i < parts.size(); ++i) use(parts[i], at.child(name).index(i));
  };
  list(schema.all_of, "allOf");
  list(schema.any_of, "anyOf");
  list(schema.one_of, "oneOf");
  if (schema.not_) use(*schema.not_, at.child("not"));
}

bool is_empty(const JSONSchemaProps& schema) { return encode_json(schema) == "{}"; }

/// `anyOf: [{type: integer}, {type: string}]`, in this order and with nothing else: the only alternatives that may
/// have types.
bool is_integer_or_string(const std::vector<JSONSchemaProps>& any_of) {
  if (any_of.size() != 2 || any_of[0].type != "integer" || any_of[1].type != "string") return false;
  return std::ranges::all_of(any_of, [](JSONSchemaProps part) {
    part.type.clear();
    return is_empty(part);
  });
}

/// Whether a schema is structural: its members, elements and types are specified outside of alternatives.
class StructureChecker {
 public:
  explicit StructureChecker(ErrorList& errors) : errors_(errors) {}

  enum class Level { kRoot, kItem, kField };

  void check(const JSONSchemaProps& schema, Level level, const Path& at) {
    if (schema.type == "array" && items_of(schema) == nullptr) errors_.required(at.child("items"), "must be specified");
    if (const JSONSchemaProps* items = items_of(schema)) check(*items, Level::kItem, at.child("items"));
    for (const auto& [name, property] : schema.properties) {
      check(property, Level::kField, at.child("properties").key(name));
    }
    if (schema.additional_properties) {
      const Path place = at.child("additionalProperties");
      if (level == Level::kRoot) errors_.forbidden(place, "must not be used at the root");
      if (const JSONSchemaProps* others = others_of(schema)) check(*others, Level::kField, place);
      if (schema.x_kubernetes_embedded_resource) {
        errors_.forbidden(place, "must not be used if x-kubernetes-embedded-resource is set");
      }
    }
    check_type(schema, level, at);
    check_extensions(schema, at);
    check_resource_members(schema, level, at);
    const bool first_of_all = !schema.all_of.empty() && is_integer_or_string(schema.all_of.front().any_of);
    check_validations(schema, is_integer_or_string(schema.any_of), first_of_all, at);
    if (level != Level::kRoot) return;
    each_combination(schema, at,
                     [&](const JSONSchemaProps& part, const Path& place) { check_complete(part, &schema, at, place); });
  }

 private:
  void check_type(const JSONSchemaProps& schema, Level level, const Path& at) {
    const Path place = at.child("type");
    if (schema.x_kubernetes_embedded_resource && schema.type != "object") {
      constexpr std::string_view kWhy = "must be object if x-kubernetes-embedded-resource is true";
      if (schema.type.empty()) return errors_.required(place, kWhy);
      errors_.invalid(place, schema.type, kWhy);
    } else if (schema.type.empty() && !schema.x_kubernetes_int_or_string && !preserves(schema)) {
      errors_.required(place, level == Level::kRoot   ? "must not be empty at the root"
                              : level == Level::kItem ? "must not be empty for specified array items"
                                                      : "must not be empty for specified object fields");
    }
    if (level == Level::kRoot && !schema.type.empty() && schema.type != "object") {
      errors_.invalid(place, schema.type, "must be object at the root");
    }
  }

  void check_extensions(const JSONSchemaProps& schema, const Path& at) {
    if (schema.x_kubernetes_int_or_string && preserves(schema)) {
      errors_.invalid(at.child("x-kubernetes-preserve-unknown-fields"), true,
                      "must be false if x-kubernetes-int-or-string is true");
    }
    if (schema.x_kubernetes_int_or_string && schema.x_kubernetes_embedded_resource) {
      errors_.invalid(at.child("x-kubernetes-embedded-resource"), true,
                      "must be false if x-kubernetes-int-or-string is true");
    }
    if (schema.x_kubernetes_embedded_resource && !preserves(schema) && schema.properties.empty()) {
      errors_.required(at.child("properties"),
                       "must not be empty if x-kubernetes-embedded-resource is true without "
                       "x-kubernetes-preserve-unknown-fields");
    }
  }

  /// What a resource's schema may say of apiVersion, kind and metadata: of an embedded resource's metadata anything.
  void check_resource_members(const JSONSchemaProps& schema, Level level, const Path& at) {
    if (level != Level::kRoot && !schema.x_kubernetes_embedded_resource) return;
    for (const auto& [name, property] : schema.properties) {
      if (!is_resource_member(name)) continue;
      const Path place = at.child("properties").key(name);
      const std::string_view type = name == "metadata" ? "object" : "string";
      if (property.type != type) {
        errors_.invalid(place.child("type"), property.type, fmt::format("must be {}", type));
      }
      if (name != "metadata" || level != Level::kRoot) continue;
      JSONSchemaProps rest = property;
      rest.type.clear();
      rest.default_.reset();  // reported with the other defaults
      rest.example.reset();
      rest.external_docs.reset();
      rest.properties.erase("name");
      rest.properties.erase("generateName");
      if (!is_empty(rest)) {
        errors_.forbidden(
            place, "must not specify anything other than name and generateName, but metadata is implicitly specified");
      }
    }
  }

  void check_pattern(const std::string& pattern, const Path& at) {
    if (const Status compiled = check_regexp(pattern); !compiled.ok()) {
      errors_.invalid(at, pattern,
                      fmt::format("must be a valid regular expression, but isn't: {}", compiled.message()));
    }
  }

  /// `skip_any_of`: of `schema` itself; `skip_in_first`: of the first part of its allOf.
  void check_validations(const JSONSchemaProps& schema, bool skip_any_of, bool skip_in_first, const Path& at) {
    auto check_list = [&](const std::vector<JSONSchemaProps>& parts, std::string_view name, bool skip) {
      for (size_t i = 0; i < parts.size(); ++i) check_part(parts[i], skip && i == 0, at.child(name).index(i));
    };
    if (!skip_any_of) check_list(schema.any_of, "anyOf", false);
    check_list(schema.all_of, "allOf", skip_in_first);
    check_list(schema.one_of, "oneOf", false);
    if (schema.not_) check_part(*schema.not_, false, at.child("not"));
    if (!schema.pattern.empty()) check_pattern(schema.pattern, at.child("pattern"));
  }

  /// Inside allOf, anyOf, oneOf and not only validations are allowed.
  void check_part(const JSONSchemaProps& part, bool skip_any_of, const Path& at) {
    constexpr std::string_view kEmpty = "must be empty to be structural";
    constexpr std::string_view kUndefined = "must be undefined to be structural";
    constexpr std::string_view kFalse = "must be false to be structural";
    auto refuse = [&](bool used, std::string_view name, std::string_view why) {
      if (used) errors_.forbidden(at.child(name), why);
    };
    check_validations(part, skip_any_of, false, at);
    if (const JSONSchemaProps* items = items_of(part)) check_part(*items, false, at.child("items"));
    for (const auto& [name, property] : part.properties) {
      check_part(property, false, at.child("properties").key(name));
      // It could restrict metadata in ways that no server expects.
      if (name == "metadata") {
        errors_.forbidden(at.child("properties").key(name), "must not be specified in a nested context");
      }
    }
    refuse(!part.type.empty(), "type", kEmpty);
    const auto& others = part.additional_properties;
    refuse(others && (others->allows || others->schema), "additionalProperties", kUndefined);
    refuse(part.default_.has_value(), "default", kUndefined);
    refuse(!part.title.empty(), "title", kEmpty);
    refuse(!part.description.empty(), "description", kEmpty);
    refuse(part.nullable, "nullable", kFalse);
    refuse(preserves(part), "x-kubernetes-preserve-unknown-fields", kFalse);
    refuse(part.x_kubernetes_embedded_resource, "x-kubernetes-embedded-resource", kFalse);
    refuse(part.x_kubernetes_int_or_string, "x-kubernetes-int-or-string", kFalse);
    refuse(!part.x_kubernetes_list_map_keys.empty(), "x-kubernetes-list-map-keys", kEmpty);
    refuse(part.x_kubernetes_list_type.has_value(), "x-kubernetes-list-type", kUndefined);
    refuse(part.x_kubernetes_map_type.has_value(), "x-kubernetes-map-type", kUndefined);
    refuse(!part.x_kubernetes_validations.empty(), "x-kubernetes-validations", kEmpty);
  }

  /// What a part names must be specified outside, in `schema` at `at`; null where nothing is.
  void check_complete(const JSONSchemaProps& part, const JSONSchemaProps* schema, const Path& at, const Path& part_at) {
    if (schema == nullptr) {
      return errors_.required(at, fmt::format("because it is defined in {}", part_at.str()));
    }
    if (const JSONSchemaProps* items = items_of(part)) {
      check_complete(*items, items_of(*schema), at.child("items"), part_at.child("items"));
    }
    for (const auto& [name, property] : part.properties) {
      const auto outside = schema->properties.find(name);
      check_complete(property, outside != schema->properties.end() ? &outside->second : nullptr,
                     at.child("properties").key(name), part_at.child("properties").key(name));
    }
    each_combination(part, part_at, [&](const JSONSchemaProps& inner, const Path& place) {
      check_complete(inner, schema, at, place);
    });
  }

  ErrorList& errors_;
};

/// Calls `use` with each schema directly inside `schema`.
template <typename Use>
void each_inner(const JSONSchemaProps& schema, Use use) {
  for (const auto& [name, property] : schema.properties) use(property);
  if (const JSONSchemaProps* items = items_of(schema)) use(*items);
  if (const JSONSchemaProps* others = others_of(schema)) use(*others);
  each_combination(schema, Path(), [&](const JSONSchemaProps& part, const Path&) { use(part); });
}

/// Whether `meets` holds for some level.
bool any_level(const JSONSchemaProps& schema, bool (*meets)(const JSONSchemaProps& level)) {
  bool found = meets(schema);
  each_inner(schema, [&](const JSONSchemaProps& inner) { found = found || any_level(inner, meets); });
  return found;
}

/// The first field that upstream cannot convert into its own form of schemas; empty when there is none. With one,
/// upstream checks nothing else of the structure.
std::string_view unsupported_part(const JSONSchemaProps& schema) {
  if (!schema.id.empty()) return "id";
  if (!schema.schema.empty()) return "schema";
  if (schema.ref && !schema.ref->empty()) return "$ref";
  if (!schema.pattern_properties.empty()) return "patternProperties";
  if (!schema.dependencies.empty()) return "dependencies";
  if (schema.additional_items) return "additionalItems";
  if (!schema.definitions.empty()) return "definitions";
  if (schema.items && !schema.items->json_schemas.empty()) return "items";
  if (schema.x_kubernetes_preserve_unknown_fields && !preserves(schema)) return "x-kubernetes-preserve-unknown-fields";
  std::string_view found;
  each_inner(schema, [&](const JSONSchemaProps& inner) {
    if (found.empty()) found = unsupported_part(inner);
  });
  return found;
}

/// The rules that hold at every level, in alternatives too: what OpenAPI knows and Kubernetes does not, lists, maps.
class LevelChecker {
 public:
  explicit LevelChecker(ErrorList& errors) : errors_(errors) {}

  /// What is known of the way to a level.
  struct Context {
    std::string no_defaults;   ///< Why there may be none; or empty.
    bool in_metadata = false;  ///< Or in apiVersion or kind.
  };

  /// False when a level nests too deep: then no other walk may follow.
  bool check(const JSONSchemaProps& schema, const Path& at, bool root, const Context& context, int depth = 0) {
    if (depth > kMaxDepth) {
      errors_.forbidden(at, fmt::format("nests deeper than {} levels", kMaxDepth));
      return false;
    }
    check_supported(schema, at);
    if (schema.default_ && !context.no_defaults.empty()) {
      errors_.forbidden(at.child("default"), "must not be set " + context.no_defaults);
    }
    if (context.in_metadata && schema.x_kubernetes_embedded_resource) {
      errors_.forbidden(at.child("x-kubernetes-embedded-resource"), "must not be used inside of resource meta");
    }
    check_map(schema, at);
    check_list(schema, at);
    check_rules(schema, at);
    bool good = true;
    auto check_below = [&](const JSONSchemaProps& below, const Path& place, const Context& its) {
      good = good && check(below, place, false, its, depth + 1);
    };
    for (const auto& [name, property] : schema.properties) {
      Context its = context;
      if ((root || schema.x_kubernetes_embedded_resource) && is_resource_member(name)) {
        its.in_metadata = true;
        if (root) its.no_defaults = "in top-level " + name;
      }
      check_below(property, at.child("properties").key(name), its);
    }
    if (const JSONSchemaProps* others = others_of(schema)) {
      Context its = context;
      if (context.in_metadata) its.no_defaults = "inside additionalProperties applying to object metadata";
      check_below(*others, at.child("additionalProperties"), its);
    }
    if (const JSONSchemaProps* items = items_of(schema)) check_below(*items, at.child("items"), context);
    // What is refused as a whole is looked at all the same.
    for (size_t i = 0; schema.items && i < schema.items->json_schemas.size(); ++i) {
      check_below(schema.items->json_schemas[i], at.child("items").index(i), context);
    }
    for (const auto& [name, definition] : schema.definitions) {
      check_below(definition, at.child("definitions").key(name), context);
    }
    for (const auto& [name, dependency] : schema.dependencies) {
      if (dependency.schema) check_below(*dependency.schema, at.child("dependencies").key(name), context);
    }
    each_combination(schema, at,
                     [&](const JSONSchemaProps& part, const Path& place) { check_below(part, place, context); });
    return good;
  }

 private:
  void check_supported(const JSONSchemaProps& schema, const Path& at) {
    auto refuse = [&](bool used, std::string_view name) {
      if (used) errors_.forbidden(at.child(name), fmt::format("{} is not supported", name));
    };
    if (!schema.type.empty()) {
      errors_.check_enum(at.child("type"), schema.type, {"array", "boolean", "integer", "number", "object", "string"});
    }
    if (schema.type == "null") {
      errors_.forbidden(at.child("type"), "type cannot be set to null, use nullable as an alternative");
    }
    refuse(!schema.id.empty(), "id");
    refuse(schema.additional_items.has_value(), "additionalItems");
    refuse(!schema.pattern_properties.empty(), "patternProperties");
    refuse(!schema.definitions.empty(), "definitions");
    refuse(!schema.dependencies.empty(), "dependencies");
    refuse(schema.ref.has_value(), "$ref");
    if (schema.items && !schema.items->json_schemas.empty()) {
      errors_.forbidden(at.child("items"), "items must be a schema object and not an array");
    }
    if (schema.unique_items) {
      errors_.forbidden(at.child("uniqueItems"),
                        "uniqueItems cannot be set to true since the runtime complexity becomes quadratic");
    }
    if (schema.x_kubernetes_preserve_unknown_fields && !*schema.x_kubernetes_preserve_unknown_fields) {
      errors_.invalid(at.child("x-kubernetes-preserve-unknown-fields"), false, "must be true or undefined");
    }
  }

  void check_map(const JSONSchemaProps& schema, const Path& at) {
    if (schema.additional_properties && !schema.properties.empty() &&
        (schema.additional_properties->schema || !schema.additional_properties->allows)) {
      errors_.forbidden(at.child("additionalProperties"), "additionalProperties and properties are mutual exclusive");
    }
    if (!schema.x_kubernetes_map_type) return;
    check_extended_type(schema, "object", "must be object if x-kubernetes-map-type is specified", at);
    validation::check_listed(*schema.x_kubernetes_map_type, {"atomic", "granular"}, at.child("x-kubernetes-map-type"),
                             errors_);
  }

  void check_extended_type(const JSONSchemaProps& schema, std::string_view wanted, std::string_view why,
                           const Path& at) {
    if (schema.type == wanted) return;
    if (schema.type.empty()) return errors_.required(at.child("type"), why);
    errors_.invalid(at.child("type"), schema.type, why);
  }

  void check_list(const JSONSchemaProps& schema, const Path& at) {
    const Path type_at = at.child("x-kubernetes-list-type");
    const auto& keys = schema.x_kubernetes_list_map_keys;
    constexpr std::string_view kOnlyMaps = "must be map if x-kubernetes-list-map-keys is non-empty";
    if (!schema.x_kubernetes_list_type) {
      if (!keys.empty()) errors_.required(type_at, kOnlyMaps);
      return;
    }
    const std::string& type = *schema.x_kubernetes_list_type;
    check_extended_type(schema, "array", "must be array if x-kubernetes-list-type is specified", at);
    validation::check_listed(type, {"atomic", "set", "map"}, type_at, errors_);
    if (type != "map" && !keys.empty()) errors_.invalid(type_at, type, kOnlyMaps);
    const JSONSchemaProps* items = items_of(schema);
    const Path items_at = at.child("items");
    if (items != nullptr && items->nullable && (type == "set" || type == "map")) {
      errors_.forbidden(items_at.child("nullable"),
                        fmt::format("cannot be nullable when x-kubernetes-list-type is {}", type));
    }
    if (type == "set" && items != nullptr && schema.type == "array") check_set_items(*items, items_at);
    if (type == "map") check_map_keys(schema, items, at);
  }

  /// The items of a set are compared as a whole.
  void check_set_items(const JSONSchemaProps& items, const Path& at) {
    constexpr std::string_view kWhy = "must be atomic as item of a list with x-kubernetes-list-type=set";
    if (items.type == "array" && items.x_kubernetes_list_type && *items.x_kubernetes_list_type != "atomic") {
      errors_.invalid(at.child("x-kubernetes-list-type"), *items.x_kubernetes_list_type, kWhy);
    }
    if (items.type == "object" && (!items.x_kubernetes_map_type || *items.x_kubernetes_map_type != "atomic")) {
      errors_.invalid(at.child("x-kubernetes-map-type"), items.x_kubernetes_list_type, kWhy);
    }
  }

  void check_map_keys(const JSONSchemaProps& schema, const JSONSchemaProps* items, const Path& at) {
    const auto& keys = schema.x_kubernetes_list_map_keys;
    const Path keys_at = at.child("x-kubernetes-list-map-keys");
    if (keys.empty()) errors_.required(keys_at, "must not be empty if x-kubernetes-list-type is map");
    if (!schema.items)
      return errors_.required(at.child("items"), "must have a schema if x-kubernetes-list-type is map");
    if (items == nullptr) {
      return errors_.invalid(at.child("items"), validation::shown_json(*schema.items),
                             "must only have a single schema if x-kubernetes-list-type is map");
    }
    const bool of_objects = items->type == "object";
    if (!of_objects) {
      errors_.invalid(at.child("items", "type"), items->type,
                      "must be object if parent array's x-kubernetes-list-type is map");
    }
    std::set<std::string_view> seen;
    for (const std::string& key : keys) {
      if (of_objects && !seen.insert(key).second) errors_.invalid(keys_at, keys, "must not contain duplicate entries");
      const auto property = items->properties.find(key);
      if (property == items->properties.end()) {
        if (of_objects) errors_.invalid(keys_at, keys, "entries must all be names of item properties");
        continue;
      }
      const Path place = at.child("items", "properties").key(key);
      if (of_objects && (property->second.type == "array" || property->second.type == "object")) {
        errors_.invalid(place.child("type"), property->second.type,
                        "must be a scalar type if parent array's x-kubernetes-list-type is map");
      }
      if (!property->second.default_ && std::ranges::find(items->required, key) == items->required.end()) {
        errors_.required(place.child("default"),
                         "this property is in x-kubernetes-list-map-keys, so it must have a default or be a required "
                         "property");
      }
      if (property->second.nullable) {
        errors_.forbidden(place.child("nullable"),
                          "this property is in x-kubernetes-list-map-keys, so it cannot be nullable");
      }
    }
  }

  /// The frame of rules in the Common Expression Language; not the expressions.
  void check_rules(const JSONSchemaProps& schema, const Path& at) {
    auto trimmed = [](std::string_view text) {
      constexpr std::string_view kBlanks = " \t\n\v\f\r";
      const size_t begin = text.find_first_not_of(kBlanks);
      if (begin == std::string_view::npos) return std::string_view();
      return text.substr(begin, text.find_last_not_of(kBlanks) - begin + 1);
    };
    auto is_blank = [&](std::string_view text) { return trimmed(text).empty(); };
    auto has_break = [](std::string_view text) { return text.find_first_of("\n\r") != std::string_view::npos; };
    for (size_t i = 0; i < schema.x_kubernetes_validations.size(); ++i) {
      const apiextensionsv1::ValidationRule& rule = schema.x_kubernetes_validations[i];
      const Path place = at.child("x-kubernetes-validations").index(i);
      if (is_blank(rule.rule)) {
        errors_.required(place.child("rule"), "rule is not specified");
      } else if (!rule.message.empty() && is_blank(rule.message)) {
        errors_.invalid(place.child("message"), rule.message, "must be non-empty if specified");
      } else if (has_break(trimmed(rule.message))) {
        errors_.invalid(place.child("message"), rule.message, "must not contain line breaks");
      } else if (has_break(trimmed(rule.rule)) && rule.message.empty()) {
        errors_.required(place.child("message"), "message must be specified if rule contains line breaks");
      }
      if (!rule.message_expression.empty() && is_blank(rule.message_expression)) {
        errors_.required(place.child("messageExpression"), "messageExpression must be non-empty if specified");
      }
      if (rule.reason) {
        validation::check_listed(
            *rule.reason, {"FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"},
            place.child("reason"), errors_);
      }
      if (!rule.field_path.empty() && is_blank(rule.field_path)) {
        errors_.invalid(place.child("fieldPath"), rule.field_path, "must be non-empty if specified");
      }
      if (has_break(rule.field_path)) {
        errors_.invalid(place.child("fieldPath"), rule.field_path, "must not contain line breaks");
      }
      if (!rule.field_path.empty() && unsupported_part(schema).empty() && !leads_to_field(rule.field_path, schema)) {
        errors_.invalid(place.child("fieldPath"), rule.field_path, "must be a valid path");
      }
    }
  }

  ErrorList& errors_;
};

/// Defaults must be what the schema itself allows. Those in additionalProperties are not looked at, as upstream.
class DefaultChecker {
 public:
  explicit DefaultChecker(ErrorList& errors) : errors_(errors) {}

  /// `resource`: the schema is that of a resource; `member`: of a resource's member of this name, which every resource
  /// has.
  void check(const JSONSchemaProps& schema, bool resource, std::string_view member, const Path& at) {
    if (schema.default_) check_default(schema, resource, member, at.child("default"));
    if (const JSONSchemaProps* items = items_of(schema)) check(*items, false, {}, at.child("items"));
    for (const auto& [name, property] : schema.properties) {
      const bool of_resource = resource && is_resource_member(name);
      check(property, property.x_kubernetes_embedded_resource, of_resource ? std::string_view(name) : "",
            at.child("properties").key(name));
    }
  }

 private:
  void check_default(const JSONSchemaProps& schema, bool resource, std::string_view member, const Path& at) {
    JSONSchemaProps plain = schema;
    plain.x_kubernetes_embedded_resource = resource;
    take_types_as_written(plain);
    const auto compiled = compile(plain);
    auto parsed = schema.default_->empty() ? Value() : parse_value(schema.default_->text);
    if (!compiled.ok() || !parsed.ok() || parsed->is_null()) return;  // null is no default
    const Value& given = *parsed;
    if (member.empty()) {
      Value pruned = given;
      prune(pruned, **compiled, resource, nullptr);
      if (pruned != given) {
        Value cleaned = given;
        (void)clean_embedded(cleaned, **compiled, IllTyped::kRefuse, nullptr);
        errors_.invalid(at, shown(cleaned), "must not have unknown fields");
      }
      if (!check_resource(given, **compiled, resource, at)) return;
    } else if (!check_member(given, member, at)) {
      return;
    }
    validate(given, **compiled, {.root = at, .name = "", .old = nullptr}, errors_);
  }

  /// For defaults the type counts that is written, or none, also where objects may have an int-or-string.
  static void take_types_as_written(JSONSchemaProps& schema) {
    schema.x_kubernetes_int_or_string = false;
    for (auto& [name, property] : schema.properties) take_types_as_written(property);
    if (schema.items && schema.items->schema) take_types_as_written(*schema.items->schema);
    if (schema.additional_properties && schema.additional_properties->schema) {
      take_types_as_written(*schema.additional_properties->schema);
    }
  }

  /// False when it is no sound resource, and so are those inside it.
  bool check_resource(Value value, const Schema& schema, bool resource, const Path& at) {
    const size_t before = errors_.size();
    if (const Status cleaned = clean_embedded(value, schema, IllTyped::kRefuse, nullptr); !cleaned.ok()) {
      // The message is "PATH: Invalid value: ...".
      const std::string_view text = cleaned.message();
      const size_t colon = text.find(": ");
      errors_.append(
          {{"FieldValueInvalid", std::string(text.substr(colon + 2)), at.child(text.substr(0, colon)).str()}});
    } else if (resource || !schema.embedded_resource) {
      check_embedded(value, schema, at, errors_);
    }
    return errors_.size() == before;
  }

  /// The default of an embedded resource's kind, apiVersion or metadata must make a sound resource.
  bool check_member(const Value& given, std::string_view member, const Path& at) {
    Value resource = Value::object();
    resource["apiVersion"] = "validation/v1";
    resource["kind"] = "Validation";
    resource[member] = given;
    Schema embedded;
    embedded.embedded_resource = true;
    ErrorList found;
    check_embedded(resource, embedded, Path(), found);
    if (found.empty()) return true;
    const StatusCause& first = found.causes().front();
    errors_.invalid(at, shown(given), fmt::format("must result in valid metadata: {}: {}", first.field, first.message));
    return false;
  }

  ErrorList& errors_;
};

/// With the status subresource the status is checked alone, by its own part of the schema: the root may only
/// have fields that do not concern it.
void check_root_with_status(const JSONSchemaProps& schema, const Path& at, ErrorList& errors) {
  const bool first = !schema.id.empty() || !schema.schema.empty() || schema.ref;
  if (!first && !schema.type.empty() && schema.type != "object") {
    return errors.invalid(
        at.child("type"), schema.type,
        "only \"object\" is allowed as the type at the root of the schema if the status subresource is enabled");
  }
  const bool concerns_status =
      first || schema.nullable || schema.default_ || !schema.enum_.empty() || schema.max_properties ||
      schema.min_properties || schema.additional_properties || !schema.all_of.empty() || !schema.any_of.empty() ||
      !schema.one_of.empty() || schema.not_ || schema.x_kubernetes_embedded_resource ||
      schema.x_kubernetes_int_or_string || schema.x_kubernetes_list_type ||
      !schema.x_kubernetes_list_map_keys.empty() || schema.x_kubernetes_map_type || !schema.definitions.empty() ||
      !schema.pattern_properties.empty() || !schema.dependencies.empty() || schema.additional_items;
  if (!concerns_status) return;
  errors.invalid(
      at, BadValue::raw("{...}"),
      "only [Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength MinLength "
      "Pattern MaxItems MinItems UniqueItems MultipleOf Required Items Properties ExternalDocs Example "
      "XPreserveUnknownFields XValidations] fields are allowed at the root of the schema if the status subresource is "
      "enabled");
}

ErrorList structure_errors(const JSONSchemaProps& schema, const Path& at, api::Level level) {
  ErrorList errors(level);
  StructureChecker(errors).check(schema, StructureChecker::Level::kRoot, at);
  if (errors.empty()) DefaultChecker(errors).check(schema, true, {}, at);
  return errors;
}

}  // namespace

void check_schema(const JSONSchemaProps& schema, bool has_status, const Path& at, ErrorList& errors) {
  const size_t before = errors.size();
  if (has_status) check_root_with_status(schema, at, errors);
  if (schema.nullable) errors.forbidden(at.child("nullable"), "nullable cannot be true at the root");
  ErrorList of_levels;
  if (!LevelChecker(of_levels).check(schema, at, true, {})) return errors.append(std::move(of_levels));
  const std::string_view unsupported = unsupported_part(schema);
  if (unsupported.empty()) errors.append(structure_errors(schema, at, errors.level()));
  errors.append(std::move(of_levels));
  if (errors.size() == before && !unsupported.empty()) {
    errors.invalid(at, "", fmt::format("OpenAPIV3Schema '{}' is not supported", unsupported));
  }
}

std::optional<std::vector<std::string>> faulty_paths(const JSONSchemaProps& schema, const Path& at, api::Level level) {
  ErrorList errors;
  const bool is_structural = LevelChecker(errors).check(schema, at, true, {}) && unsupported_part(schema).empty() &&
                             structure_errors(schema, at, level).empty();
  if (!is_structural || errors.truncated()) return std::nullopt;
  std::vector<std::string> paths;
  for (StatusCause& each : errors.take()) paths.push_back(std::move(each.field));
  return paths;
}

bool has_defaults(const JSONSchemaProps& schema) {
  return any_level(schema, [](const JSONSchemaProps& level) { return level.default_.has_value(); });
}

}  // namespace trireme::api::structural
