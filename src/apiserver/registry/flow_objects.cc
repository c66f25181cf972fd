#include "apiserver/registry/flow_objects.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/flow_defaults.h"
#include "api/validation/equal.h"
#include "apiserver/authn/server_itself.h"

namespace trireme::apiserver {
namespace {

using api::flowcontrolv1::FlowSchema;
using api::flowcontrolv1::PriorityLevelConfiguration;

/// Another server or a client has been quicker.
Status unless_raced(const Status& status) {
  return status.is(Reason::kAlreadyExists) || status.is(Reason::kNotFound) ? Status() : status;
}

template <typename T>
Status keep_default(Writer& writer, const T& wanted) {
  const WriteRequest request{.resource = api::resource_of<T>(),
                             .name = wanted.metadata.name,
                             .user = authn::server_itself(),
                             .manager = "api-priority-and-fairness-config-producer-v1"};
  const auto stored = writer.storage().caches().get<T>("", wanted.metadata.name);
  if (stored.status().is(Reason::kNotFound))
    return unless_raced(writer.create(request, api::Object::of(T(wanted))).status());
  TRY(stored.status());
  const bool resets = api::flowcontrolv1::is_mandatory(wanted.metadata.name) ||
                      (*stored)->metadata.annotations.get(api::flowcontrolv1::kAutoUpdate) == "true";
  if (!resets || api::validation::semantic_equal((*stored)->spec, wanted.spec)) return {};
  T reset = **stored;
  reset.spec = wanted.spec;
  return unless_raced(
      writer.update(request, [&](const CachedObject*) -> Result<api::Object> { return api::Object::of(T(reset)); })
          .status());
}

}  // namespace

Status keep_default_flow_objects(Writer& writer) {
  for (const auto& level : api::flowcontrolv1::default_levels()) TRY(keep_default(writer, level));
  for (const auto& schema : api::flowcontrolv1::default_schemas()) TRY(keep_default(writer, schema));
  return {};
}

Status mark_dangling_schemas(Writer& writer, WallTime now) {
  Caches& caches = writer.storage().caches();
  const auto mark = [&](FlowSchema& schema) {
    const std::string& level = schema.spec.priority_level_configuration.name;
    const bool found = caches.get<PriorityLevelConfiguration>("", level).ok();
    api::flowcontrolv1::FlowSchemaCondition condition;
    condition.type = "Dangling";
    condition.status = found ? "False" : "True";
    condition.reason = found ? "Found" : "NotFound";
    condition.message = fmt::format("This FlowSchema references the PriorityLevelConfiguration object named \"{}\" {}",
                                    level, found ? "and it exists" : "but there is no such object");
    return api::set_condition(schema.status.conditions, std::move(condition), now);
  };
  TRY_ASSIGN(const auto schemas, caches.list<FlowSchema>());
  for (const auto& schema : schemas) {
    if (FlowSchema copy = *schema; !mark(copy)) continue;
    const WriteRequest request{.resource = api::resource_of<FlowSchema>(),
                               .name = schema->metadata.name,
                               .subresource = "status",
                               .user = authn::server_itself(),
                               .manager = "api-priority-and-fairness-config-consumer-v1"};
    const auto change = [&](const CachedObject* stored) -> Result<api::Object> {
      if (stored == nullptr) return Status::not_found("the flow schema has been deleted");
      api::Object marked = stored->object().clone();
      mark(*marked.as<FlowSchema>());
      return marked;
    };
    TRY(unless_raced(writer.update(request, change).status()));
  }
  return {};
}

bool concerns_flow_control(const api::Object& object) {
  return object.as<FlowSchema>() != nullptr || object.as<PriorityLevelConfiguration>() != nullptr;
}

}  // namespace trireme::apiserver
