#include "apiserver/extensions/custom_objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

#include "api/status_convert.h"
#include "api/strict_value.h"
#include "api/structural/validate.h"
#include "api/validation/meta.h"
#include "apiserver/extensions/rules.h"

namespace trireme::apiserver::extensions {
namespace {

constexpr std::string_view kStatus = "status";

using api::structural::IllTyped;

std::string_view members_text(const api::CustomResource& object) {
  return object.members.empty() ? "{}" : std::string_view(object.members.text);
}

bool is_pruned(const CustomVersion& version) {
  return version.schema && !version.definition->definition->spec.preserve_unknown_fields;
}

void prune_unknown(const CustomVersion& version, api::Value& members, std::vector<std::string>* unknown) {
  if (is_pruned(version)) api::structural::prune(members, *version.schema, true, unknown);
}

Status prune(const CustomVersion& version, api::Value& members, std::vector<std::string>* unknown) {
  if (!is_pruned(version)) return {};
  prune_unknown(version, members, unknown);
  return api::structural::clean_embedded(members, *version.schema, IllTyped::kRefuse, unknown);
}

/// Both are one value that was pruned by different schemas, so their lists have the same lengths.
void add_missing(api::Value& value, const api::Value& other) {
  if (value.is_array()) {
    for (size_t i = 0; i < value.as_array().size(); ++i) add_missing(value.as_array()[i], other.as_array()[i]);
  } else if (value.is_object()) {
    for (const auto& [name, member] : other.as_object()) {
      if (api::Value* own = value.find(name)) {
        add_missing(*own, member);
      } else {
        value[name] = member;
      }
    }
  }
}

void add_defaults(const CustomVersion& version, api::Value& members, api::structural::Nulls forbidden) {
  if (!version.schema) return;
  api::structural::apply_defaults(members, *version.schema, forbidden);
  // A default may give an embedded resource's metadata members that metadata does not have.
  if (version.schema->has_defaults && version.schema->has_embedded)
    static_cast<void>(api::structural::clean_embedded(members, *version.schema, IllTyped::kDrop, nullptr));
}

/// The whole object as its schema describes it.
api::Value whole(const api::Object& object) {
  api::Value value = api::members_of(*api::as_custom(object));
  value["apiVersion"] = object.type().api_version;
  value["kind"] = object.type().kind;
  auto metadata = api::to_value(api::type_info<api::metav1::ObjectMeta>(), &object.metadata());
  value["metadata"] = metadata.ok() ? std::move(*metadata) : api::Value::object();
  return value;
}

/// Without the fields of other versions, which the new object has lost too.
api::Value whole_before(const CustomVersion& version, const api::Object& old) {
  api::Value value = whole(old);
  prune_unknown(version, value, nullptr);
  return value;
}

const api::Value* only(const std::vector<const api::Value*>& found) {
  return found.size() == 1 ? found.front() : nullptr;
}

constexpr int64_t kMostReplicas = std::numeric_limits<int32_t>::max();

int32_t count_at(const api::structural::JsonPath& path, const api::Value& root) {
  const api::Value* found = only(path.find(root));
  if (found == nullptr || !found->is_int()) return 0;
  return static_cast<int32_t>(std::clamp<int64_t>(found->as_int(), 0, kMostReplicas));
}

/// "int64", as Go names types.
std::string_view go_type(const api::Value& value) {
  if (value.is_null()) return "<nil>";
  if (value.is_bool()) return "bool";
  if (value.is_int()) return "int64";
  if (value.is_double()) return "float64";
  if (value.is_string()) return "string";
  return value.is_array() ? "[]interface {}" : "map[string]interface {}";
}

/// Reads one of the paths that a scale names. Of such a path upstream knows only the dots.
class ScaleMember {
 public:
  ScaleMember(const api::Value& root, std::string_view path) : path_(path) {
    const api::Value* at = &root;
    for (size_t end = 0; end < path.size() && at != nullptr && fault_.empty();) {
      const size_t begin = end + 1;
      end = std::min(path.find('.', begin), path.size());
      if (at->is_object() || at->is_null()) {
        at = at->find(path.substr(begin, end - begin));
      } else {
        fault_ = wrong_type(*at, path.substr(0, end), "map[string]interface{}");
      }
    }
    if (fault_.empty()) value_ = at;
  }

  /// Null where there is none, or something else than objects on the way.
  const api::Value* value() const { return value_; }
  /// What keeps the value from being an `expected` ("int64"); empty when it is one or there is none.
  std::string fault(std::string_view expected) const {
    if (!fault_.empty() || value_ == nullptr || go_type(*value_) == expected) return fault_;
    return wrong_type(*value_, path_, expected);
  }

 private:
  static std::string wrong_type(const api::Value& found, std::string_view path, std::string_view expected) {
    return fmt::format("{} accessor error: {} is of the type {}, expected {}", path, api::structural::plain_text(found),
                       go_type(found), expected);
  }

  std::string_view path_;
  std::string fault_;
  const api::Value* value_ = nullptr;
};

/// What the scale subresource shows must be such as it can show. What was wrong before and was not touched is left
/// alone.
void check_scale(const CustomVersion& version, const api::Value& object, const api::Value* old, bool status_only,
                 api::validation::ErrorList& errors) {
  if (!version.scale) return;
  const auto& paths = *version.spec->subresources->scale;
  auto is_old = [&](const ScaleMember& member, std::string_view path) {
    if (old == nullptr || member.value() == nullptr) return false;
    const ScaleMember before(*old, path);
    return before.value() != nullptr && *before.value() == *member.value();
  };
  auto check_count = [&](const std::string& path) {
    const ScaleMember member(object, path);
    if (is_old(member, path)) return;
    const api::validation::Path at(path);
    if (const std::string fault = member.fault("int64"); !fault.empty()) return errors.invalid(at, 0, fault);
    const int64_t count = member.value() != nullptr ? member.value()->as_int() : 0;
    if (count < 0) errors.invalid(at, count, "should be a non-negative integer");
    if (count > kMostReplicas)
      errors.invalid(at, count, fmt::format("should be less than or equal to {}", kMostReplicas));
  };
  if (!status_only) check_count(paths.spec_replicas_path);
  check_count(paths.status_replicas_path);
  if (!paths.label_selector_path || paths.label_selector_path->empty()) return;
  const std::string& path = *paths.label_selector_path;
  const ScaleMember selector(object, path);
  if (is_old(selector, path)) return;
  if (const std::string fault = selector.fault("string"); !fault.empty()) {
    errors.invalid(api::validation::Path(path), "", fault);
  }
}

/// What the schema says of the object, or of its status alone.
void check_by_schema(const CustomVersion& version, const api::Value& object, const api::Value* old, bool status_only,
                     api::validation::ErrorList& errors) {
  const api::structural::Schema& schema = *version.schema;
  if (!status_only) {
    return api::structural::validate(object, schema, {.root = {}, .name = "", .old = old}, errors);
  }
  const auto of_status = schema.properties.find(kStatus);
  const api::Value* status = object.find(kStatus);
  if (of_status == schema.properties.end() || status == nullptr) return;
  const api::Value* before = old != nullptr ? old->find(kStatus) : nullptr;
  api::structural::validate(*status, of_status->second,
                            {.root = api::validation::Path(kStatus), .name = "", .old = before}, errors);
}

/// Everything but the metadata. `old` is null for creates.
api::validation::ErrorList check_content(const CustomVersion& version, const api::Value& object, const api::Value* old,
                                         bool status_only, api::Level level) {
  api::validation::ErrorList errors(level);
  if (version.schema) check_by_schema(version, object, old, status_only, errors);
  check_scale(version, object, old, status_only, errors);
  if (!version.schema) return errors;
  if (!status_only) api::structural::check_embedded(object, *version.schema, {}, errors);
  api::validation::ErrorList repeated;
  api::structural::check_lists(object, *version.schema, {}, repeated);
  api::validation::ErrorList repeated_before;
  if (!repeated.empty() && old != nullptr) {
    api::structural::check_lists(*old, *version.schema, {}, repeated_before);
  }
  if (repeated_before.empty()) errors.append(std::move(repeated));
  return errors;
}

}  // namespace

Status refine(const CustomVersion& version, api::CustomResource& object, api::structural::Nulls forbidden,
              std::vector<std::string>* problems) {
  std::vector<std::string> repeated;
  std::vector<std::string> unknown;
  // `members_of` would take members that are nested too deeply for none, and the object would be stored empty.
  TRY_ASSIGN(api::Value members, api::parse_value_strictly(members_text(object), repeated));
  TRY(prune(version, members, &unknown));
  if (problems != nullptr) {
    for (const std::string& path : repeated) problems->push_back("duplicate field \"" + path + "\"");
    std::stable_partition(problems->begin(), problems->end(),
                          [](const std::string& each) { return each.starts_with("duplicate"); });
    for (const std::string& path : unknown) problems->push_back("unknown field \"" + path + "\"");
  }
  add_defaults(version, members, forbidden);
  // In any case: the same members in another order are the same object.
  api::set_members(object, members);
  return {};
}

Status prune_converted(const CustomVersion& version, api::CustomResource& object) {
  TRY_ASSIGN(api::Value members, api::parse_value(members_text(object)));
  TRY(prune(version, members, nullptr));
  api::set_members(object, members);
  return {};
}

void refine_stored(const CustomVersion& version, api::CustomResource& object) {
  if (!version.schema) return;
  api::Value members = api::members_of(object);
  std::vector<std::string> removed;
  prune_unknown(version, members, &removed);
  if (removed.empty() && !version.schema->has_defaults) return;
  // Without a webhook, the stored object also holds the fields that only another version declares.
  if (!removed.empty() && !version.definition->converter) {
    for (const CustomVersion& other : version.definition->versions) {
      if (&other == &version || !other.spec->served) continue;
      api::Value declared = api::members_of(object);
      prune_unknown(other, declared, nullptr);
      add_missing(members, declared);
    }
  }
  add_defaults(version, members, api::structural::Nulls::kRemove);
  api::set_members(object, members);
}

void prepare_for_create(const CustomVersion& version, api::Object& object) {
  object.metadata().generation = 1;
  if (!version.has_status) return;
  api::CustomResource& resource = *api::as_custom(object);
  api::Value members = api::members_of(resource);
  if (members.erase(kStatus)) api::set_members(resource, members);
}

void prepare_for_update(const CustomVersion& version, api::Object& updated, const api::Object& old) {
  api::CustomResource& resource = *api::as_custom(updated);
  api::Value members = api::members_of(resource);
  api::Value before = api::members_of(*api::as_custom(old));
  if (version.has_status) {
    members.erase(kStatus);
    const api::Value* status = before.find(kStatus);
    api::Value kept = status != nullptr ? *status : api::Value();
    const bool had_status = before.erase(kStatus);
    if (members != before) ++updated.metadata().generation;
    if (had_status) members[kStatus] = std::move(kept);
    api::set_members(resource, members);
  } else if (members != before) {
    ++updated.metadata().generation;
  }
}

void prepare_for_status_update(api::Object& updated, const api::Object& old) {
  api::CustomResource& resource = *api::as_custom(updated);
  const api::Value given = api::members_of(resource);
  api::Value members = api::members_of(*api::as_custom(old));
  members.erase(kStatus);
  if (const api::Value* status = given.find(kStatus)) members[kStatus] = *status;
  api::set_members(resource, members);
  api::metav1::ObjectMeta metadata = old.metadata();
  metadata.managed_fields = std::move(updated.metadata().managed_fields);
  metadata.resource_version = updated.metadata().resource_version;
  updated.metadata() = std::move(metadata);
}

std::vector<StatusCause> validate(const CustomVersion& version, const api::Object& object, const api::Object* old,
                                  std::string_view subresource, api::Level level) {
  namespace validation = api::validation;
  validation::ErrorList errors(level);
  const validation::Path at("metadata");
  if (old == nullptr) {
    validation::check_object_meta(object.metadata(), version.resource->namespaced, validation::NameRule::kSubdomain, at,
                                  errors, validation::ShortFinalizers::kAny);
  } else {
    validation::check_any_update(object.metadata(), old->metadata(), version.resource->namespaced, errors);
  }
  // Most objects have no faults, and then the old object does not matter.
  const api::Value now = whole(object);
  validation::ErrorList faults = check_content(version, now, nullptr, subresource == kStatus, level);
  if (!faults.empty() && old != nullptr) {
    const api::Value before = whole_before(version, *old);
    faults = check_content(version, now, &before, subresource == kStatus, level);
  }
  errors.append(std::move(faults));
  if (!version.rules) return errors.take();
  // With others the values have their types, which is all that rules need.
  const auto keeps_from_rules = [](const StatusCause& cause) {
    constexpr std::array<std::string_view, 5> kReasons = {"FieldValueNotSupported", "FieldValueRequired",
                                                          "FieldValueTooLong", "FieldValueTooMany",
                                                          "FieldValueTypeInvalid"};
    return std::ranges::find(kReasons, cause.type) != kReasons.end();
  };
  if (std::ranges::none_of(errors.causes(), keeps_from_rules)) {
    const api::Value before = old != nullptr ? whole_before(version, *old) : api::Value();
    version.rules->check(now, old != nullptr ? &before : nullptr, errors);
  } else {
    errors.invalid(validation::Path("<nil>"), validation::BadValue::null(),
                   "some validation rules were not checked because the object was invalid; correct the existing errors "
                   "to complete validation");
  }
  return errors.take();
}

Status check_has_replicas(const CustomVersion& version, const api::Object& object) {
  if (!version.scale) return Status::internal("this kind cannot be scaled");
  if (only(version.scale->spec_replicas.find(api::members_of(*api::as_custom(object)))) != nullptr) return {};
  return api::internal_error(fmt::format("the spec replicas field {} does not exist",
                                         api::go_quote(version.spec->subresources->scale->spec_replicas_path)));
}

Result<api::autoscalingv1::Scale> read_scale(const CustomVersion& version, const api::Object& object) {
  if (!version.scale) return Status::internal("this kind cannot be scaled");
  const api::metav1::ObjectMeta& metadata = object.metadata();
  const api::Value members = api::members_of(*api::as_custom(object));
  api::autoscalingv1::Scale scale;
  scale.metadata.name = metadata.name;
  scale.metadata.namespace_ = metadata.namespace_;
  scale.metadata.uid = metadata.uid;
  scale.metadata.resource_version = metadata.resource_version;
  scale.metadata.creation_timestamp = metadata.creation_timestamp;
  scale.spec.replicas = count_at(version.scale->spec_replicas, members);
  scale.status.replicas = count_at(version.scale->status_replicas, members);
  if (version.scale->selector) {
    const api::Value* selector = only(version.scale->selector->find(members));
    if (selector != nullptr) scale.status.selector = selector->string_or_empty();
  }
  return scale;
}

Status write_scale(const CustomVersion& version, const api::autoscalingv1::Scale& scale, api::Object& object) {
  if (!version.scale) return Status::internal("this kind cannot be scaled");
  api::CustomResource& resource = *api::as_custom(object);
  api::Value members = api::members_of(resource);
  if (!version.scale->spec_replicas.set(members, int64_t{scale.spec.replicas})) {
    return Status::internal("the path of the replicas leads through something that is no object");
  }
  api::set_members(resource, members);
  return {};
}

std::string selected_text(const api::structural::JsonPath& path, const api::CustomResource& object) {
  const api::Value members = api::members_of(object);
  const api::Value* found = only(path.find(members));
  if (found == nullptr || found->is_null()) return "";
  return found->is_string() ? found->as_string() : api::to_json(*found);
}

}  // namespace trireme::apiserver::extensions
