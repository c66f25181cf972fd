#include "api/patch/patch.h"

#include <fmt/format.h>

#include <optional>

#include "api/conversion.h"
#include "api/custom_resource.h"
#include "api/defaults/defaults.h"
#include "api/status_convert.h"
#include "api/strict_value.h"
#include "api/validation/field.h"
#include "api/value.h"
#include "api/yaml.h"
#include "apiserver/extensions/conversion.h"
#include "apiserver/extensions/custom_objects.h"
#include "apiserver/http/body.h"
#include "apiserver/http/views.h"
#include "apiserver/registry/field_managers.h"
#include "apiserver/registry/registry.h"
#include "apiserver/registry/scale.h"
#include "base/text.h"

namespace trireme::apiserver {

namespace {

constexpr std::string_view kJsonPatch = "application/json-patch+json";
constexpr std::string_view kMergePatch = "application/merge-patch+json";
constexpr std::string_view kStrategicPatch = "application/strategic-merge-patch+json";

std::string_view without_parameters(std::string_view content_type) {
  content_type = content_type.substr(0, content_type.find(';'));
  while (content_type.ends_with(' ')) content_type.remove_suffix(1);
  return content_type;
}

/// The patch as JSON, checked for the form that its type has. `repeated` gets the fields that it has more than once.
Result<api::Value> read_patch(std::string_view type, const std::string& body, std::vector<std::string>& repeated) {
  const auto refuse = [&](std::string_view why) {
    return Status::bad_request(fmt::format("{}{}", type == kStrategicPatch ? "" : "error decoding patch: ", why));
  };
  auto patch = api::parse_value_strictly(body, repeated);
  if (!patch.ok()) return refuse(patch.status().message());
  if (patch->is_null()) {
    if (type == kMergePatch) return Status::bad_request("Invalid JSON Patch");
    return type == kJsonPatch ? api::Value::array() : api::Value::object();
  }
  if (type == kJsonPatch ? patch->is_array() : patch->is_object()) return patch;
  return refuse(fmt::format("json: cannot unmarshal {} into Go value of type {}", patch->type_name(),
                            type == kJsonPatch ? "[]handlers.jsonPatchOp" : "map[string]interface {}"));
}

/// Describes the members of a JSON patch's operations that RFC 6902 does not define.
std::vector<std::string> unknown_operation_fields(const api::Value& patch) {
  constexpr size_t kMaxDescribed = 100;
  std::vector<std::string> problems;
  for (size_t i = 0; i < patch.as_array().size(); ++i) {
    if (!patch.as_array()[i].is_object()) continue;
    for (const auto& [name, value] : patch.as_array()[i].as_object()) {
      if (name == "op" || name == "path" || name == "from" || name == "value") continue;
      if (problems.size() == kMaxDescribed) return problems;
      problems.push_back("json patch unknown field " + api::go_quote(fmt::format("[{}].{}", i, name)));
    }
  }
  return problems;
}

/// The object that a patch makes. `problems` are those of the patch itself; like unknown fields they are warned of,
/// refused or ignored, as the request asks for.
Result<api::Object> read_patched(RequestContext& context, const api::TypeInfo& type, const std::string& patched,
                                 std::vector<std::string> problems, api::FirstFault first) {
  constexpr std::string_view kStrict = "strict decoding error: ";
  TRY_ASSIGN(const FieldValidation validation, field_validation(context.query));
  if (validation == FieldValidation::kWarn) {
    context.warnings.add_all(problems);
  }
  if (validation != FieldValidation::kStrict) problems.clear();
  auto decoded = decode_json(context, patched, type, {}, first);
  if (decoded.ok() && problems.empty()) return decoded;
  std::string why(decoded.ok() ? std::string_view() : decoded.status().message());
  const std::string preamble = fmt::format(" cannot be handled as a {}: ", type.kind);
  if (const size_t at = why.find(preamble); at != std::string::npos) why.erase(0, at + preamble.size());
  if (why.starts_with(kStrict)) {
    problems.push_back(why.substr(kStrict.size()));
    why.clear();
  }
  if (why.empty()) why = fmt::format("{}{}", kStrict, join_texts(problems, ", "));
  // Unlike a body that cannot be read, that is Invalid.
  api::validation::ErrorList errors;
  errors.invalid(api::validation::Path("patch"), patched, why);
  return api::invalid("", "", "", errors.take());
}

/// Upstream's names for a missing scale, which differ from kind to kind.
Status no_scale(const api::ResourceInfo& resource, const std::string& name) {
  if (resource.resource == "statefulsets" || api::is_custom(*resource.type)) return api::not_found(resource, name);
  const std::string scale = resource.resource + "/scale";
  return api::not_found({resource.group.empty() ? "autoscaling" : std::string_view(resource.group), scale}, name);
}

Result<api::Value> read_configuration(const RequestContext& context, const std::string& body,
                                      std::vector<std::string>& repeated) {
  auto configuration = api::parse_yaml(body, &repeated);
  if (!configuration.ok()) {
    return Status::bad_request(fmt::format("error decoding YAML: {}", configuration.status().message()));
  }
  if (!configuration->is_object()) return Status::bad_request("error decoding YAML: the patch must be an object");
  TRY_ASSIGN(const FieldValidation validation, field_validation(context.query));
  if (validation == FieldValidation::kStrict && !repeated.empty()) {
    return Status::bad_request(
        fmt::format("error strict decoding YAML: error converting YAML to JSON: yaml: unmarshal errors:\n  {}",
                    join_texts(repeated, "\n  ")));
  }
  return configuration;
}

/// Custom kinds do not say how their lists merge.
Status check_patch_type(std::string_view type, bool custom) {
  const bool known = type == kJsonPatch || type == kMergePatch || type == kApplyPatch;
  if (known || (type == kStrategicPatch && !custom)) return {};
  const std::string media = custom
                                ? fmt::format("{}, {}, {}", kJsonPatch, kMergePatch, kApplyPatch)
                                : fmt::format("{}, {}, {}, {}", kJsonPatch, kMergePatch, kStrategicPatch, kApplyPatch);
  return {Reason::kUnsupportedMediaType,
          fmt::format("the body of the request was in an unknown format - accepted media types include: {}", media)};
}

}  // namespace

Result<api::Object> Registry::apply_patch(RequestContext& context, const api::ResourceInfo& resource,
                                          const api::TypeInfo& type, const api::Object& stored,
                                          std::string_view content_type, const std::string& body) {
  std::vector<std::string> repeated;
  TRY_ASSIGN(const api::Value patch, read_patch(content_type, body, repeated));
  for (std::string& path : repeated) {
    path = fmt::format("{}duplicate field {}", content_type == kJsonPatch ? "json patch " : "", api::go_quote(path));
  }
  if (content_type == kJsonPatch) {
    const std::vector<std::string> unknown = unknown_operation_fields(patch);
    repeated.insert(repeated.begin(), unknown.begin(), unknown.end());
  }
  const auto first = content_type == kStrategicPatch ? api::FirstFault::kOfFields : api::FirstFault::kOfDocument;
  // `shown` is the stored object's type, or a part of it that alone takes part.
  const auto patched = [&](const api::TypeInfo& shown) -> Result<api::Object> {
    TRY_ASSIGN(api::Value document, api::to_value(shown, stored.data()));
    if (content_type == kJsonPatch) {
      TRY_ASSIGN(document, api::apply_json_patch(std::move(document), patch));
    } else if (content_type == kMergePatch) {
      document = api::apply_merge_patch(std::move(document), patch);
    } else {
      TRY_ASSIGN(document, api::apply_strategic_merge_patch(std::move(document), patch, type));
      // This kind of patch says nothing about the type.
      document["apiVersion"] = type.api_version;
      document["kind"] = type.kind;
    }
    return read_patched(context, type, api::to_json(document), repeated, first);
  };
  api::Object object;
  if (const auto parts = content_type == kJsonPatch ? std::nullopt : ObjectParts::of(type, patch)) {
    // A refusal shows the whole object: it is made below.
    if (auto changed = patched(parts->type()); changed.ok()) {
      object = std::move(*changed);
      parts->copy_others(stored, object);
    }
  }
  if (!object) {
    TRY_ASSIGN(object, patched(stored.type()));
  }
  TRY(settle_namespace(resource, context.info.ns, object.metadata()));
  TRY(check_name(context.info.name, object.metadata()));
  api::apply_defaults(object);
  return object;
}

Result<Writer::Updated> Registry::apply(RequestContext& context, WriteRequest request, const std::string& body) {
  request.applies = true;
  std::vector<std::string> repeated;
  const auto configuration = read_configuration(context, body, repeated);
  TRY(configuration.status());
  const bool force = context.query.flag("force");
  const api::TypeInfo& type = *request.resource.type;
  const auto applied_to = [&](const CachedObject* stored, const ObjectParts* parts) -> Result<api::Object> {
    TRY_ASSIGN(api::managed::Applied applied,
               apply_configuration(request, stored, *configuration, force, clock_->now(), parts));
    applied.object["apiVersion"] = type.api_version;
    applied.object["kind"] = type.kind;
    TRY_ASSIGN(api::Object object,
               read_patched(context, type, api::to_json(applied.object), repeated, api::FirstFault::kOfDocument));
    if (parts != nullptr) parts->copy_others(stored->object(), object);
    TRY(settle_namespace(request.resource, context.info.ns, object.metadata()));
    TRY(check_name(context.info.name, object.metadata()));
    api::apply_defaults(object);
    object.metadata().managed_fields = std::move(applied.entries);
    return object;
  };
  return writer_->update(request, [&](const CachedObject* stored) -> Result<api::Object> {
    if (stored == nullptr) TRY(may_create(*options_.authorizer, context));
    if (const auto parts = stored != nullptr ? applied_parts(request, *stored, *configuration) : std::nullopt) {
      // Other refusals than a conflict show the whole object: it is made below.
      if (auto object = applied_to(stored, &*parts); object.ok() || object.status().is(Reason::kConflict))
        return object;
    }
    return applied_to(stored, nullptr);
  });
}

Result<api::Object> Registry::apply_scale(RequestContext& context, const WriteRequest& request,
                                          const CachedObject& stored, const std::string& body) {
  using api::autoscalingv1::Scale;
  std::vector<std::string> repeated;
  TRY_ASSIGN(const api::Value given, read_configuration(context, body, repeated));
  TRY_ASSIGN(const api::Object scale, read_patched(context, api::type_info<Scale>(), api::to_json(given), repeated,
                                                   api::FirstFault::kOfDocument));
  api::Value configuration;
  configuration["apiVersion"] = request.resource.type->api_version;
  configuration["kind"] = request.resource.type->kind;
  const api::Value* replicas = given.at_path({"spec", "replicas"});
  if (replicas != nullptr && request.custom) request.custom->scale->spec_replicas.set(configuration, *replicas);
  if (replicas != nullptr && !request.custom) configuration["spec"]["replicas"] = *replicas;
  TRY_ASSIGN(api::managed::Applied applied,
             apply_configuration(request, &stored, configuration, context.query.flag("force"), clock_->now()));
  api::Object changed = stored.object().clone();
  if (replicas != nullptr) TRY(write_scale(*scale.as<Scale>(), changed, request.custom.get()));
  changed.metadata().managed_fields = std::move(applied.entries);
  return changed;
}

void Registry::patch(const Context& context, const api::ResourceInfo& resource) {
  respond_written(context, resource, [&]() -> Result<Writer::Updated> {
    std::string_view type = without_parameters(context->request().headers.get("Content-Type"));
    TRY(check_patch_type(type, context->custom != nullptr));
    TRY_ASSIGN(WriteRequest request, write_request(context, resource));
    std::string body = context->exchange()->take_body();
    if (type == kApplyPatch) return apply(*context, std::move(request), body);
    return writer_->update(request, [&](const CachedObject* stored) -> Result<api::Object> {
      if (stored == nullptr) return api::not_found(resource, request.name);
      api::Object converted;
      TRY_ASSIGN(const api::Object* object, stored->as_version(*resource.type, converted));
      return apply_patch(*context, resource, *resource.type, *object, type, body);
    });
  }());
}

void Registry::scale(const Context& context, const api::ResourceInfo& resource) {
  const api::TypeInfo& scale_type = api::type_info<api::autoscalingv1::Scale>();
  const std::string& verb = context->info.verb;
  auto scale_of = [&](const api::Object& object) -> Result<api::Object> {
    if (!context->custom) return api::Object::of(read_scale(object));
    TRY_ASSIGN(auto scale, extensions::read_scale(*context->custom, object));
    return api::Object::of(std::move(scale));
  };
  auto run = [&]() -> Result<api::Object> {
    TRY_ASSIGN(WriteRequest request, write_request(context, resource));
    if (verb == "get") {
      auto object = storage_->get(resource, request.ns, request.name);
      if (object.status().is(Reason::kNotFound)) return no_scale(resource, request.name);
      TRY(object.status());
      if (context->custom) {
        TRY(extensions::convert_stored(*context->custom, {&*object, 1}));
        TRY(extensions::check_has_replicas(*context->custom, (*object)->object()));
      }
      return scale_of((*object)->object());
    }
    const admission::View view{scale_of, [&](const api::Object& scale, api::Object& object) {
                                 return write_scale(*scale.as<api::autoscalingv1::Scale>(), object,
                                                    context->custom.get());
                               }};
    request.view = &view;
    std::string body = context->exchange()->take_body();
    std::string_view type = without_parameters(context->request().headers.get("Content-Type"));
    if (verb == "patch") TRY(check_patch_type(type, context->custom != nullptr));
    request.applies = verb == "patch" && type == kApplyPatch;
    api::Object given;
    if (verb == "update") {
      TRY_ASSIGN(given, decode_body(*context, std::move(body), scale_type));
      TRY(settle_namespace(resource, request.ns, given.metadata()));
      TRY(check_name(request.name, given.metadata()));
    }
    TRY_ASSIGN(Writer::Updated updated,
               writer_->update(request, [&](const CachedObject* stored) -> Result<api::Object> {
                 if (stored == nullptr) return api::not_found(resource, request.name);
                 if (request.applies) return apply_scale(*context, request, *stored, body);
                 api::Object wanted = given ? given.clone() : api::Object();
                 if (!wanted) {
                   TRY_ASSIGN(const api::Object current, scale_of(stored->object()));
                   TRY_ASSIGN(wanted, apply_patch(*context, resource, scale_type, current, type, body));
                 } else {
                   TRY(check_preconditions(resource, stored->key(), stored->metadata(),
                                           {.uid = given.metadata().uid, .resource_version = {}}));
                 }
                 api::Object changed = stored->object().clone();
                 TRY(view.apply(wanted, changed));
                 return changed;
               }));
    if (context->custom) TRY(extensions::convert_stored(*context->custom, {&updated.object, 1}));
    return scale_of(updated.object->object());
  };
  auto result = run();
  if (!result.ok()) return context->fail(result.status());
  respond_fresh(*context, 200, *result, *clock_);
}

}  // namespace trireme::apiserver
