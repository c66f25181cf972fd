#include "apiserver/registry/field_managers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <list>
#include <map>
#include <mutex>
#include <span>
#include <utility>
#include <vector>

#include "api/codec.h"
#include "api/conversion.h"
#include "api/custom_resource.h"
#include "api/status_convert.h"
#include "api/types/batchv1.h"
#include "api/validation/equal.h"
#include "api/value.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/extensions/conversion.h"

namespace trireme::apiserver {
namespace {

using api::managed::Entries;
using api::managed::FieldSet;
using api::managed::OtherVersion;
using api::managed::Shape;

constexpr size_t kLongestManager = 128;

struct ResetFields {
  std::string_view kind;
  std::string_view subresource;
  std::initializer_list<std::initializer_list<std::string_view>> paths;
  int since = 0;  ///< The first API level with this row. The first row that applies counts.
};

/// What requests to an endpoint leave as it is, where that is not the status of an object or, for its status, the spec.
/// Source: the strategies of upstream's registries.
const ResetFields kResetFields[] = {
    {"APIService", "status", {{"f:metadata"}, {"f:spec"}}, 36},
    {"CertificateSigningRequest", "", {{"f:spec"}, {"f:status"}}},
    {"CertificateSigningRequest", "status", {{"f:spec"}, {"f:status", "f:conditions"}}},
    {"CertificateSigningRequest", "approval", {{"f:spec"}, {"f:status", "f:certificate"}}},
    {"CustomResourceDefinition", "status", {{"f:spec"}}, 36},
    {"CustomResourceDefinition", "status", {{"f:metadata"}, {"f:spec"}}},
    {"Deployment", "status", {{"f:spec"}, {"f:metadata", "f:labels"}}},
    {"FlowSchema", "status", {{"f:metadata"}, {"f:spec"}}},
    {"Pod", "ephemeralcontainers", {}},
    {"Pod", "resize", {}},
    {"Pod", "status", {{"f:spec"}, {"f:metadata", "f:deletionTimestamp"}, {"f:metadata", "f:ownerReferences"}}},
    {"PriorityLevelConfiguration", "status", {{"f:metadata"}, {"f:spec"}}},
    {"ResourceClaim", "status", {{"f:metadata"}, {"f:spec"}}, 36},
    {"ServiceCIDR", "status", {{"f:metadata"}, {"f:spec"}}},
    {"ValidatingAdmissionPolicy", "status", {{"f:metadata"}, {"f:spec"}}},
    {"VolumeAttachment", "status", {{"f:metadata"}, {"f:spec"}}},
};

FieldSet reset_fields(const WriteRequest& request) {
  FieldSet fields;
  if (request.custom) {
    if (!request.custom->has_status) return fields;
    if (request.subresource != "status") fields.insert({"f:status"});
    if (request.subresource == "status") {
      fields.insert({"f:metadata"});
      fields.insert({"f:spec"});
    }
    return fields;
  }
  const api::TypeInfo& type = *request.resource.type;
  if (type.kind == "ServiceCIDR" && !request.level.has(api::Feature::kServiceCidrStatusWiping)) return fields;
  for (const ResetFields& each : kResetFields) {
    if (each.kind != type.kind || each.subresource != request.subresource || request.level.minor < each.since) continue;
    for (const auto& path : each.paths) fields.insert(path);
    return fields;
  }
  if (request.subresource == "status") {
    fields.insert({"f:spec"});
  } else if (Shape::of(type).declares("status")) {
    fields.insert({"f:status"});
  }
  return fields;
}

Shape shape_of(const WriteRequest& request, const api::TypeInfo& type) {
  const bool described = request.custom && request.custom->schema;
  return described ? Shape::of(*request.custom->schema) : Shape::of(type);
}

std::optional<OtherVersion> other_custom_version(const extensions::CustomVersion& own, const std::string& api_version) {
  const auto& versions = own.definition->versions;
  const auto other =
      std::ranges::find(versions, api_version, [](const auto& each) { return each.resource->api_version(); });
  if (other == versions.end()) return std::nullopt;
  const auto between = [](const extensions::CustomVersion* from, const extensions::CustomVersion* to) {
    return [from, to](const api::Value& value) -> Result<api::Value> {
      TRY_ASSIGN(const api::Object object, api::from_value(*from->resource->type, value));
      TRY_ASSIGN(const api::Object converted, extensions::convert(*to, object));
      return api::to_value(converted);
    };
  };
  const Shape shape = other->schema ? Shape::of(*other->schema) : Shape::of(*other->resource->type);
  return OtherVersion{shape, between(&own, &*other), between(&*other, &own)};
}

/// The kind of the request in another version that is served.
std::optional<OtherVersion> other_version(const WriteRequest& request, const std::string& api_version) {
  if (request.custom) return other_custom_version(*request.custom, api_version);
  const size_t slash = api_version.find('/');
  const std::string group = slash == std::string::npos ? "" : api_version.substr(0, slash);
  const std::string version = api_version.substr(slash == std::string::npos ? 0 : slash + 1);
  const api::ResourceInfo* other = api::find_resource(group, version, request.resource.resource);
  if (other == nullptr) return std::nullopt;
  const auto between = [](const api::TypeInfo* from, const api::TypeInfo* to) {
    return [from, to](const api::Value& value) -> Result<api::Value> {
      TRY_ASSIGN(const api::Object object, api::from_value(*from, value));
      TRY_ASSIGN(const api::Object converted, api::convert(object, *to));
      return api::to_value(converted);
    };
  };
  const api::TypeInfo* own = request.resource.type;
  return OtherVersion{Shape::of(*other->type), between(own, other->type), between(other->type, own)};
}

api::managed::Write write_of(const WriteRequest& request, const api::TypeInfo& type, WallTime now) {
  return {.manager = request.manager,
          .api_version = std::string(type.api_version),
          .subresource = request.subresource,
          .now = now,
          .shape = shape_of(request, type),
          .reset = reset_fields(request),
          .other_version = [&request](const std::string& version) { return other_version(request, version); }};
}

/// "apps/v1, Kind=Deployment", "/v1, Kind=Pod": as Go prints a GroupVersionKind.
std::string go_kind(std::string_view api_version, std::string_view kind) {
  const bool core = !api_version.contains('/');
  return fmt::format("{}{}, Kind={}", core ? "/" : "", api_version, kind);
}

/// An object without any values.
Result<api::Value> blank_value(const api::TypeInfo& type) {
  static std::mutex mutex;
  static std::map<const api::TypeInfo*, api::Value> known;  // of built-in types, which do not go
  if (api::is_custom(type)) return api::to_value(api::Object(type));
  const std::scoped_lock lock(mutex);
  const auto [at, is_new] = known.try_emplace(&type);
  if (is_new) {
    TRY_ASSIGN(at->second, api::to_value(api::Object(type)));
  }
  return at->second;
}

/// The stored object in version `type`, or one without any values.
Result<api::Value> live_value(const CachedObject* stored, const api::TypeInfo& type) {
  if (stored == nullptr) return blank_value(type);
  api::Object converted;
  TRY_ASSIGN(const api::Object* live, stored->as_version(type, converted));
  return api::to_value(*live);
}

struct States {
  api::Value before = api::Value::object();
  api::Value after = api::Value::object();
};

/// The fields of `type` in which two structs differ.
std::vector<api::FieldInfo> differing_fields(const api::TypeInfo& type, const void* before, const void* after) {
  std::vector<api::FieldInfo> fields;
  for (const api::FieldInfo& field : type.fields) {
    if (!api::validation::identical_members(field, before, after)) fields.push_back(field);
  }
  return fields;
}

/// Two states of an object, without the members of the two upper levels that are the same in both.
Result<States> differing(const api::Object& before, const api::Object& after) {
  struct Part {
    std::vector<api::FieldInfo> fields;
    api::TypeInfo type;
  };
  std::list<Part> parts;
  std::vector<api::FieldInfo> top;
  for (const api::FieldInfo& field : after.type().fields) {
    if (field.kind != api::FieldKind::kStruct || field.shape != api::FieldShape::kPlain) {
      if (!api::validation::identical_members(field, before.data(), after.data())) top.push_back(field);
      continue;
    }
    const api::TypeInfo& type =
        field.type == &api::type_info<api::metav1::ObjectMeta>() ? plain_metadata() : *field.type;
    auto fields = differing_fields(type, api::member_at(before.data(), field), api::member_at(after.data(), field));
    if (fields.empty()) continue;
    Part& part = parts.emplace_back(Part{std::move(fields), type});
    part.type.fields = part.fields;
    top.emplace_back(field).type = &part.type;
  }
  api::TypeInfo changed = after.type();
  changed.fields = top;
  changed.kind = {};
  States states;
  TRY_ASSIGN(states.before, api::to_value(changed, before.data()));
  TRY_ASSIGN(states.after, api::to_value(changed, after.data()));
  return states;
}

/// The states that an update is to be judged by.
Result<States> states_of(const CachedObject* stored, const api::Object& after, const Entries& entries) {
  const std::string_view version = after.type().api_version;
  const bool one_version = std::ranges::all_of(entries, [&](const auto& each) { return each.api_version == version; });
  if (stored != nullptr && one_version) {
    api::Object converted;
    TRY_ASSIGN(const api::Object* before, stored->as_version(after.type(), converted));
    return differing(*before, after);
  }
  // Whole objects: they are converted into the versions of other managers.
  States states;
  TRY_ASSIGN(states.before, live_value(stored, after.type()));
  TRY_ASSIGN(states.after, api::to_value(after));
  return states;
}

/// `object` as it will be read in its own version: the object itself, or a changed copy that `copy` holds.
Result<const api::Object*> as_read(const WriteRequest& request, const api::Object& object, api::Object& copy) {
  if (!request.custom && &object.type() != &storage_type(request.resource)) {
    // The conversion to the stored version may add or drop fields.
    TRY_ASSIGN(const api::Object converted, api::convert(object, storage_type(request.resource)));
    TRY_ASSIGN(copy, api::convert(converted, object.type()));
    return &copy;
  }
  if (const auto* job = object.as<api::batchv1::Job>(); job != nullptr && job->metadata.labels.empty()) {
    // strategy/kinds.cc sets a job's default labels later. They belong to the writer like any default.
    copy = object.clone();
    copy.metadata().labels = job->spec.template_.metadata.labels;
    return &copy;
  }
  return &object;
}

/// `entries` after `object` has replaced `stored`, which is null for a create.
Result<Entries> after_write(const WriteRequest& request, const CachedObject* stored, const api::Object& object,
                            const Entries& entries, WallTime now) {
  api::Object copy;
  TRY_ASSIGN(const api::Object* after, as_read(request, object, copy));
  const api::managed::Write write = write_of(request, object.type(), now);
  if (stored == nullptr && entries.empty() && !api::is_custom(object.type())) {
    return api::managed::after_create(*after, write);
  }
  TRY_ASSIGN(const States states, states_of(stored, *after, entries));
  return api::managed::after_update(entries, states.before, states.after, stored == nullptr, write);
}

bool same(const Entries& a, const Entries& b) {
  constexpr auto kTime = &api::metav1::ManagedFieldsEntry::time;
  return api::managed::same_but_for_times(a, b) && std::ranges::equal(a, b, {}, kTime, kTime);
}

/// As upstream, where a Scale that nobody manages tells of no manager when it is updated.
bool somebody_scales(const Entries& entries) {
  return std::ranges::any_of(entries, [](const auto& entry) {
    const auto fields = api::managed::FieldSet::parse(entry.fields_v_1 ? entry.fields_v_1->text : "{}");
    const auto* spec = fields.ok() ? fields->find("f:spec") : nullptr;
    return spec != nullptr && spec->below.find("f:replicas") != nullptr;
  });
}

}  // namespace

std::string field_manager(const RequestContext& context) {
  if (std::string given = context.query.get("fieldManager"); !given.empty()) return given;
  const std::string_view agent = context.request().headers.get("User-Agent");
  std::string name;
  for (const char c : agent.substr(0, agent.find('/'))) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte != 0x7f && name.size() < kLongestManager) name += c;
  }
  if (!name.empty()) return name;
  return context.user.name == authn::server_itself().name ? "kube-apiserver" : "unknown";
}

void note_manager(const WriteRequest& request, const CachedObject* stored, api::Object& after, WallTime now) {
  api::metav1::ObjectMeta& metadata = after.metadata();
  const Entries given = std::exchange(metadata.managed_fields, {});
  Entries entries = stored != nullptr ? stored->metadata().managed_fields : Entries();
  if (request.manager.empty()) {
    metadata.managed_fields = std::move(entries);
    return;
  }
  // By the object itself a client may also correct what is noted; a subresource has no say in it.
  if (request.subresource.empty() && !given.empty()) {
    if (api::managed::asks_for_reset(given)) {
      entries.clear();
    } else if (!same(given, entries) && api::managed::are_complete(given)) {
      entries = given;
    }
  }
  if (entries.empty() && stored != nullptr) return;
  if (request.subresource == "scale" && !somebody_scales(entries)) {
    metadata.managed_fields = std::move(entries);
    return;
  }
  auto updated = after_write(request, stored, after, entries, now);
  metadata.managed_fields = updated.ok() ? std::move(*updated) : std::move(entries);
}

std::optional<ObjectParts> applied_parts(const WriteRequest& request, const CachedObject& stored,
                                         const api::Value& configuration) {
  const api::TypeInfo& type = *request.resource.type;
  const Entries& entries = stored.metadata().managed_fields;
  // The first apply gives all fields a manager, and other versions are compared after converting the whole object.
  const auto is_in_other_version = [&](const auto& entry) { return entry.api_version != type.api_version; };
  if (&stored.object().type() != &type || entries.empty() || std::ranges::any_of(entries, is_in_other_version)) {
    return std::nullopt;
  }
  // What the manager has applied before may have to be removed.
  return ObjectParts::of(type, configuration, [&](std::string_view part) {
    const std::string branch = api::managed::member_branch(part);
    return part == "metadata" || std::ranges::any_of(entries, [&](const auto& entry) {
             return entry.manager == request.manager && entry.fields_v_1 && entry.fields_v_1->text.contains(branch);
           });
  });
}

Result<api::managed::Applied> apply_configuration(const WriteRequest& request, const CachedObject* stored,
                                                  const api::Value& configuration, bool force, WallTime now,
                                                  const ObjectParts* parts) {
  const api::TypeInfo& type = *request.resource.type;
  const auto text = [&](std::string_view member) {
    const api::Value* value = configuration.find(member);
    return value != nullptr ? value->string_or_empty() : std::string_view();
  };
  if (text("apiVersion") != type.api_version || text("kind") != type.kind) {
    return Status::bad_request(fmt::format("invalid object type: {}", go_kind(text("apiVersion"), text("kind"))));
  }
  const api::Value* managed = configuration.at_path({"metadata", "managedFields"});
  if (managed != nullptr && !managed->is_null()) return Status::bad_request("metadata.managedFields must be nil");
  api::Value live = api::Value::object();
  if (stored != nullptr) {
    TRY_ASSIGN(live,
               parts != nullptr ? api::to_value(parts->type(), stored->object().data()) : live_value(stored, type));
  }
  if (api::Value* metadata = live.find("metadata"); metadata != nullptr && metadata->is_object()) {
    metadata->erase("managedFields");
  }
  api::managed::Write write = write_of(request, type, now);
  if (stored != nullptr && stored->metadata().managed_fields.empty()) {
    TRY_ASSIGN(write.blank, live_value(nullptr, type));
  }
  auto applied = api::managed::apply(stored != nullptr ? stored->metadata().managed_fields : Entries(), live,
                                     configuration, force, write);
  if (applied.ok() || !applied.status().is(Reason::kBadRequest)) return applied;
  // Upstream answers 500, without a reason.
  const api::Value* ns = configuration.at_path({"metadata", "namespace"});
  return Status(Reason::kUnknown, fmt::format("failed to create typed patch object ({}/{}; {}): {}",
                                              ns != nullptr ? ns->string_or_empty() : std::string_view(), request.name,
                                              go_kind(type.api_version, type.kind), applied.status().message()));
}

}  // namespace trireme::apiserver
