// Custom resource definitions. Their schemas are checked in api/structural.

#include "api/validation/definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/conditions.h"
#include "api/names.h"
#include "api/structural/check_schema.h"
#include "api/types/apiextensionsv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/rules.h"
#include "api/validation/webhook_client.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

namespace crd = apiextensionsv1;
using Version = crd::CustomResourceDefinitionVersion;
using crd::JSONSchemaProps;

/// One `invalid` for all the problems of a name.
void check_definition_name(const std::string& name, bool any_case, const Path& at, ErrorList& errors) {
  if (name.empty()) return;
  const NameErrors problems = check_dns1035_label(any_case ? lowered(name) : name);
  if (problems.empty()) return;
  errors.invalid(at, name,
                 fmt::format("{}{}", any_case ? "may have mixed case, but should otherwise match: " : "",
                             join_texts(problems, ",")));
}

void check_definition_names(const crd::CustomResourceDefinitionNames& names, const Path& at, ErrorList& errors) {
  check_definition_name(names.plural, false, at.child("plural"), errors);
  check_definition_name(names.singular, false, at.child("singular"), errors);
  check_definition_name(names.kind, true, at.child("kind"), errors);
  check_definition_name(names.list_kind, true, at.child("listKind"), errors);
  auto check_each = [&](const std::vector<std::string>& list, std::string_view field) {
    for (size_t i = 0; i < list.size(); ++i) {
      const NameErrors problems = check_dns1035_label(list[i]);
      if (problems.empty()) continue;
      errors.invalid(at.child(field).index(i), list[i], join_texts(problems, ","));
    }
  };
  check_each(names.short_names, "shortNames");
  if (!names.kind.empty() && names.kind == names.list_kind) {
    errors.invalid(at.child("listKind"), names.list_kind, "kind and listKind may not be the same");
  }
  check_each(names.categories, "categories");
}

/// The warning that clients of a deprecated version get: one line of printable text.
void check_deprecation(const Version& version, const Path& at, ErrorList& errors) {
  if (!version.deprecation_warning) return;
  const std::string& text = *version.deprecation_warning;
  constexpr size_t kMost = 256;
  if (!version.deprecated) return errors.invalid(at, text, "can only be set for deprecated versions");
  if (text.size() > kMost) errors.invalid(at, text, "must be <= 256 characters long");
  if (text.empty()) errors.invalid(at, text, "must not be an empty string");
  const auto odd = std::ranges::find_if(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; });
  if (odd != text.end()) {
    errors.invalid(
        at, text,
        fmt::format("must only contain printable UTF-8 characters; non-printable character found at index {}",
                    odd - text.begin()));
  }
}

// The parts that every version has

void check_version_schema(const Version& version, bool has_status, const Path& at, ErrorList& errors) {
  if (!version.schema || !version.schema->open_apiv_3_schema) return;  // reported with the other required fields
  structural::check_schema(*version.schema->open_apiv_3_schema, has_status, at.child("openAPIV3Schema"), errors);
}

/// Upstream looks at the first character only: a path that it cannot read leads nowhere later. False when it was
/// refused.
bool check_simple_path(const std::string& text, const Path& at, ErrorList& errors) {
  if (text.starts_with('.')) return true;
  errors.invalid(at, text, "must be a simple json path starting with .");
  return false;
}

void check_subresources(const Version& version, bool, const Path& at, ErrorList& errors) {
  if (!version.subresources || !version.subresources->scale) return;
  const auto& scale = *version.subresources->scale;
  auto check = [&](const std::string& text, std::string_view name, std::string_view below) {
    const Path path = at.child("scale", name);
    if (text.empty()) return errors.required(path);
    if (check_simple_path(text, path, errors) && !text.starts_with(fmt::format("{}.", below))) {
      errors.invalid(path, text, fmt::format("should be a json path under {}", below));
    }
  };
  check(scale.spec_replicas_path, "specReplicasPath", ".spec");
  check(scale.status_replicas_path, "statusReplicasPath", ".status");
  if (!scale.label_selector_path || scale.label_selector_path->empty()) return;
  const std::string& text = *scale.label_selector_path;
  const Path path = at.child("scale", "labelSelectorPath");
  if (check_simple_path(text, path, errors) && !text.starts_with(".spec.") && !text.starts_with(".status.")) {
    errors.invalid(path, text, "should be a json path under either .spec or .status");
  }
}

void check_printed_columns(const Version& version, bool, const Path& at, ErrorList& errors) {
  for (size_t i = 0; i < version.additional_printer_columns.size(); ++i) {
    const auto& column = version.additional_printer_columns[i];
    const Path path = at.index(i);
    if (column.name.empty()) errors.required(path.child("name"));
    constexpr std::string_view kTypes = "must be one of boolean,date,integer,number,string";
    if (column.type.empty()) {
      errors.required(path.child("type"), kTypes);
    } else if (!Supported({"boolean", "date", "integer", "number", "string"}).contains(column.type)) {
      errors.invalid(path.child("type"), column.type, kTypes);
    }
    if (!column.format.empty() &&
        !Supported({"byte", "date", "date-time", "double", "float", "int32", "int64", "password"})
             .contains(column.format)) {
      errors.invalid(path.child("format"), column.format,
                     "must be one of byte,date,date-time,double,float,int32,int64,password");
    }
    if (column.json_path.empty()) {
      errors.required(path.child("JSONPath"));
    } else {
      check_simple_path(column.json_path, path.child("JSONPath"), errors);
    }
  }
}

/// The schema of the member that a selectable field's path leads to; BadRequest with what is wrong with the path.
Result<const JSONSchemaProps*> selected_schema(const JSONSchemaProps& root, std::string_view path) {
  const JSONSchemaProps* schema = &root;
  while (!path.empty()) {
    if (path.front() == '[') return Status::bad_request("array notation is not allowed");
    if (path.front() != '.') {
      return Status::bad_request(fmt::format("expected [ or . but got: {}", path.substr(0, path.find_first_of(".["))));
    }
    path.remove_prefix(1);
    if (path.empty()) return Status::bad_request("unexpected end of JSON path");
    const std::string_view name = path.substr(0, path.find_first_of(".["));
    path.remove_prefix(name.size());
    const auto& others = schema->additional_properties;
    if (const auto property = schema->properties.find(name); property != schema->properties.end()) {
      schema = &property->second;
    } else if (others && !name.empty()) {
      static const JSONSchemaProps kAnything{};
      schema = others->schema ? &*others->schema : &kAnything;
    } else {
      return Status::bad_request("does not refer to a valid field");
    }
  }
  return schema;
}

/// `schema` may be null: then no path leads anywhere.
void check_selectable_fields(const Version& version, const JSONSchemaProps* schema_of_version, const Path& at,
                             ErrorList& errors) {
  constexpr size_t kMaxSelectable = 8;
  static const JSONSchemaProps kNothing{};
  std::set<std::string_view> seen;
  for (size_t i = 0; i < version.selectable_fields.size(); ++i) {
    const std::string& text = version.selectable_fields[i].json_path;
    const Path path = at.index(i).child("jsonPath");
    if (text.empty()) {
      errors.required(path);
      continue;
    }
    const auto schema = selected_schema(schema_of_version != nullptr ? *schema_of_version : kNothing, text);
    if (!schema.ok()) {
      errors.invalid(path, text, "is an invalid path: " + schema.status().message());
      continue;
    }
    if (text == ".metadata" || text.starts_with(".metadata.")) {
      errors.invalid(path, text, "must not point to fields in metadata");
    }
    if (!Supported({"boolean", "integer", "string"}).contains((*schema)->type)) {
      errors.invalid(path, text,
                     "must point to a field of type string, boolean or integer. Enum string fields and strings with "
                     "formats are allowed.");
    }
    if (!seen.insert(text).second) errors.duplicate(path, text);
  }
  if (seen.size() > kMaxSelectable) errors.too_many(at, seen.size(), kMaxSelectable);
}

/// A part that every version of a definition has. Where all versions have the same, as where there is only one,
/// upstream reports its faults once, at the place that it has in the first form of definitions.
struct VersionPart {
  std::string_view name;
  std::string_view shared_name;
  void (*check)(const Version& version, bool has_status, const Path& at, ErrorList& errors);
  /// Whether both have the same, and something at all.
  bool (*same)(const Version& a, const Version& b);
};

template <typename T>
bool same_part(const Box<T>& a, const Box<T>& b) {
  return a && b && semantic_equal(*a, *b);
}
template <typename T>
bool same_part(const std::vector<T>& a, const std::vector<T>& b) {
  return !a.empty() && std::ranges::equal(a, b, [](const T& x, const T& y) { return semantic_equal(x, y); });
}

constexpr VersionPart kSchemaPart{"schema", "validation", check_version_schema,
                                  [](const Version& a, const Version& b) { return same_part(a.schema, b.schema); }};
constexpr VersionPart kOtherParts[] = {
    {"subresources", "subresources", check_subresources,
     [](const Version& a, const Version& b) { return same_part(a.subresources, b.subresources); }},
    {"additionalPrinterColumns", "additionalPrinterColumns", check_printed_columns,
     [](const Version& a, const Version& b) {
       return same_part(a.additional_printer_columns, b.additional_printer_columns);
     }},
};

template <typename Same>
bool is_shared(const std::vector<Version>& versions, const Same& same) {
  return !versions.empty() &&
         std::ranges::all_of(versions, [&](const Version& each) { return same(each, versions.front()); });
}

/// Upstream looks for the schema where it looks for the fields: fields of all versions need a schema of all versions.
void check_selectable_part(const std::vector<Version>& versions, ErrorList& errors) {
  const Path at("spec");
  const bool shared = is_shared(
      versions, [](const Version& a, const Version& b) { return same_part(a.selectable_fields, b.selectable_fields); });
  const bool schema_shared = is_shared(versions, kSchemaPart.same);
  for (size_t i = 0; i < versions.size(); ++i) {
    const Version& version = versions[i];
    if (version.selectable_fields.empty()) continue;
    const Path path = shared ? at.child("selectableFields") : at.child("versions").index(i).child("selectableFields");
    const bool has_schema = version.schema && version.schema->open_apiv_3_schema;
    if (shared ? !schema_shared : schema_shared || !has_schema) {
      errors.invalid(path, "",
                     shared ? "may only be set when validations.schema is included"
                            : "may only be set when `version.schema.openAPIV3Schema` is not included");
    } else {
      check_selectable_fields(version, has_schema ? &*version.schema->open_apiv_3_schema : nullptr, path, errors);
    }
    if (shared) return;
  }
}

void check_version_part(const crd::CustomResourceDefinitionSpec& spec, const VersionPart& part, ErrorList& errors) {
  const Path at("spec");
  const auto& versions = spec.versions;
  auto has_status = [](const Version& version) { return version.subresources && version.subresources->status; };
  if (is_shared(versions, part.same)) {
    return part.check(versions.front(), std::ranges::any_of(versions, has_status), at.child(part.shared_name), errors);
  }
  for (size_t i = 0; i < versions.size(); ++i) {
    part.check(versions[i], has_status(versions[i]), at.child("versions").index(i).child(part.name), errors);
  }
}

// The whole

enum class Approval { kNotNeeded, kMissing, kInvalid, kGiven };

/// Groups of the Kubernetes project need its approval (KEP-2337).
Approval approval_of(const crd::CustomResourceDefinition& object) {
  const std::string& group = object.spec.group;
  const bool is_protected =
      group == "k8s.io" || group.ends_with(".k8s.io") || group == "kubernetes.io" || group.ends_with(".kubernetes.io");
  if (!is_protected) return Approval::kNotNeeded;
  const auto approval = object.metadata.annotations.find(crd::kKubeAPIApprovedAnnotation);
  if (approval == object.metadata.annotations.end() || approval->second.empty()) return Approval::kMissing;
  const std::string& text = approval->second;
  const bool is_url = text.contains("://") && !text.ends_with("://");
  return is_url || text.starts_with("unapproved") ? Approval::kGiven : Approval::kInvalid;
}

void check_approval(const crd::CustomResourceDefinition& object, ErrorList& errors) {
  const Path at = Path("metadata.annotations").key(crd::kKubeAPIApprovedAnnotation);
  const Approval approval = approval_of(object);
  if (approval == Approval::kMissing) {
    errors.required(at,
                    "protected groups must have approval annotation \"api-approved.kubernetes.io\", see "
                    "https://github.com/kubernetes/enhancements/pull/1111");
  } else if (approval == Approval::kInvalid) {
    errors.invalid(at, object.metadata.annotations.find(crd::kKubeAPIApprovedAnnotation)->second,
                   "protected groups must have approval annotation \"api-approved.kubernetes.io\" with either a URL or "
                   "a reason starting with \"unapproved\", see https://github.com/kubernetes/enhancements/pull/1111");
  }
}

void check_conversion(const crd::CustomResourceConversion& conversion, const Path& at, ErrorList& errors) {
  errors.check_enum(at.child("strategy"), conversion.strategy, {"None", "Webhook"});
  const Path client_at = at.child("webhookClientConfig");
  const Path versions_at = at.child("conversionReviewVersions");
  const auto& webhook = conversion.webhook;
  const bool has_client = webhook && webhook->client_config;
  const bool has_versions = webhook && !webhook->conversion_review_versions.empty();
  if (conversion.strategy != crd::kWebhookConverter) {
    constexpr std::string_view kWhy = "should not be set when strategy is not set to Webhook";
    if (has_client) errors.forbidden(client_at, kWhy);
    if (has_versions) errors.forbidden(versions_at, kWhy);
    return;
  }
  if (!has_client) {
    errors.required(client_at, "required when strategy is set to Webhook");
  } else if (const auto& client = *webhook->client_config; client.url.has_value() == client.service.has_value()) {
    errors.required(client_at, "exactly one of url or service is required");
  } else if (client.url) {
    check_url(*client.url, client_at.child("url"), errors);
  } else {
    check_service_reference(*client.service, client_at.child("service"), errors);
  }
  if (!has_versions) return errors.required(versions_at);
  check_review_versions(webhook->conversion_review_versions, true, versions_at, errors);
}

void check_versions(const std::vector<Version>& versions, ErrorList& errors) {
  const Path at("spec.versions");
  // The list itself is not repeated: it can be a megabyte.
  const BadValue shown = versions.empty() ? BadValue::null() : BadValue::raw("[{...}]");
  std::set<std::string_view> names;
  for (size_t i = 0; i < versions.size(); ++i) {
    const Version& version = versions[i];
    if (!version.schema || !version.schema->open_apiv_3_schema) {
      errors.required(at.index(i).child("schema", "openAPIV3Schema"));
    }
    if (const NameErrors problems = check_dns1035_label(version.name); !problems.empty()) {
      const std::string all = join_texts(problems, ",");
      errors.invalid(at.index(i).child("name"), version.name, all);
      if (i == 0 && !version.name.empty()) errors.invalid(Path("spec.version"), version.name, all);
    }
    check_deprecation(version, at.index(i).child("deprecationWarning"), errors);
    names.insert(version.name);
  }
  if (names.size() != versions.size()) errors.invalid(at, shown, "must contain unique version names");
  if (std::ranges::count_if(versions, &Version::storage) != 1) {
    errors.invalid(at, shown, "must have exactly one version marked as storage version");
  }
}

/// All but the schemas.
void check_definition(const crd::CustomResourceDefinition& object, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  if (spec.group.empty()) {
    errors.required(at.child("group"));
  } else if (const NameErrors problems = check_dns1123_subdomain(spec.group); !problems.empty()) {
    errors.invalid(at.child("group"), spec.group, join_texts(problems, ","));
  } else if (!spec.group.contains('.')) {
    errors.invalid(at.child("group"), spec.group, "should be a domain with at least one dot");
  }
  errors.check_enum(at.child("scope"), spec.scope, {"Cluster", "Namespaced"});
  if (spec.preserve_unknown_fields && std::ranges::any_of(spec.versions, [](const Version& version) {
        return version.schema && version.schema->open_apiv_3_schema &&
               structural::has_defaults(*version.schema->open_apiv_3_schema);
      })) {
    errors.invalid(at.child("preserveUnknownFields"), true, "must be false in order to use defaults in the schema");
  }
  check_versions(spec.versions, errors);
  const Path names_at = at.child("names");
  if (spec.names.plural.empty()) errors.required(names_at.child("plural"));
  if (spec.names.singular.empty()) errors.required(names_at.child("singular"));
  if (spec.names.kind.empty()) errors.required(names_at.child("kind"));
  if (spec.names.list_kind.empty()) errors.required(names_at.child("listKind"));
  check_definition_names(spec.names, names_at, errors);
  for (const VersionPart& part : kOtherParts) check_version_part(spec, part, errors);
  check_selectable_part(spec.versions, errors);
  if (spec.conversion) {
    if (spec.preserve_unknown_fields && spec.conversion->strategy != crd::kNoneConverter) {
      errors.invalid(at.child("conversion", "strategy"), spec.conversion->strategy,
                     "must be None if spec.preserveUnknownFields is true");
    }
    check_conversion(*spec.conversion, at.child("conversion"), errors);
  }
}

/// The versions that objects may be stored in: the one that is written now, and others that are still defined.
void check_stored_versions(const crd::CustomResourceDefinition& object, ErrorList& errors) {
  const Path at("status.storedVersions");
  const auto& versions = object.spec.versions;
  const auto& stored = object.status.stored_versions;
  if (stored.empty()) {
    return errors.invalid(at, BadValue::null(), "must have at least one stored version");
  }
  std::set<std::string_view> left(stored.begin(), stored.end());
  for (const Version& version : versions) {
    // Each name counts for the first version that has it.
    const bool found = left.erase(version.name) > 0;
    if (version.storage && !found) errors.invalid(at, stored, "must have the storage version " + version.name);
  }
  for (size_t i = 0; i < stored.size(); ++i) {
    if (std::ranges::find(versions, stored[i], &Version::name) == versions.end()) {
      errors.invalid(at.index(i), stored[i],
                     fmt::format("missing from spec.versions; {0} was previously a storage version, and must remain in "
                                 "spec.versions until a storage migration ensures no data remains persisted in {0} and "
                                 "removes {0} from status.storedVersions",
                                 stored[i]));
    }
  }
}

void check_preserving(const crd::CustomResourceDefinitionSpec& spec, ErrorList& errors) {
  if (!spec.preserve_unknown_fields) return;
  errors.invalid(Path("spec.preserveUnknownFields"), true,
                 "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema "
                 "instead");
}

void definition_create(const crd::CustomResourceDefinition& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors, ShortFinalizers::kAny);
  const auto check_given_name = [&](const std::string& name, std::string_view field) {
    if (name.empty() || name == object.spec.names.plural + "." + object.spec.group) return;
    errors.invalid(Path("metadata").child(field), name, "must be spec.names.plural+\".\"+spec.group");
  };
  check_given_name(object.metadata.generate_name, "generateName");
  check_given_name(object.metadata.name, "name");
  check_definition(object, errors);
  check_version_part(object.spec, kSchemaPart, errors);
  check_stored_versions(object, errors);
  check_approval(object, errors);
  check_preserving(object.spec, errors);
}

void definition_update(const crd::CustomResourceDefinition& updated, const crd::CustomResourceDefinition& old,
                       ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  if (approval_of(updated) != approval_of(old)) check_approval(updated, errors);
  // Rules become stricter with time: what is stored can still be changed elsewhere, and deleted.
  if (semantic_equal(updated.spec, old.spec)) return;
  check_definition(updated, errors);
  ErrorList faults;
  check_version_part(updated.spec, kSchemaPart, faults);
  ErrorList faults_before;
  if (!faults.empty()) check_version_part(old.spec, kSchemaPart, faults_before);
  if (faults_before.empty()) errors.append(std::move(faults));
  const Path at("spec");
  if (is_condition_true(old.status.conditions, crd::kEstablished)) {
    check_immutable(updated.spec.scope, old.spec.scope, at.child("scope"), errors);
    check_immutable(updated.spec.names.kind, old.spec.names.kind, at.child("names", "kind"), errors);
  }
  check_immutable(updated.spec.group, old.spec.group, at.child("group"), errors);
  check_immutable(updated.spec.names.plural, old.spec.names.plural, at.child("names", "plural"), errors);
  check_stored_versions(updated, errors);
  if (!old.spec.preserve_unknown_fields) check_preserving(updated.spec, errors);
}

void definition_status(const crd::CustomResourceDefinition& updated, const crd::CustomResourceDefinition& old,
                       ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  check_definition_names(updated.status.accepted_names, Path("status.acceptedNames"), errors);
}

}  // namespace

std::vector<PlacedSchema> schemas_of(const crd::CustomResourceDefinitionSpec& spec) {
  const bool shared = is_shared(spec.versions, kSchemaPart.same);
  std::vector<PlacedSchema> found;
  for (size_t i = 0; i < (shared ? 1 : spec.versions.size()); ++i) {
    const auto& schema = spec.versions[i].schema;
    if (!schema || !schema->open_apiv_3_schema) continue;
    const Path at("spec");
    const Path part =
        shared ? at.child(kSchemaPart.shared_name) : at.child("versions").index(i).child(kSchemaPart.name);
    found.push_back({&*schema->open_apiv_3_schema, part.child("openAPIV3Schema")});
  }
  return found;
}

std::span<const KindRules> definition_rules() {
  static const KindRules kRules[] = {
      kind_rules<crd::CustomResourceDefinition, definition_create, definition_update, definition_status>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
