#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/custom_resource.h"
#include "api/level.h"
#include "api/types/autoscalingv1.h"
#include "apiserver/extensions/definitions.h"
#include "base/clock.h"
#include "base/status.h"

/// What the registry does to custom objects where built-in kinds have their field tables and strategies. Stateless and
/// thread-safe.
namespace trireme::apiserver::extensions {

/// Removes what the schema does not specify and fills in defaults: after every decoding of a request. Duplicate and
/// removed fields are described in `problems`, when it is not null. BadRequest when an embedded resource is no
/// resource.
Status refine(const CustomVersion& version, api::CustomResource& object, api::structural::Nulls forbidden,
              std::vector<std::string>* problems);
/// Prunes an object that a conversion webhook returned. As upstream, it gets no defaults of its new version.
Status prune_converted(const CustomVersion& version, api::CustomResource& object);
/// For objects as the store holds them, which may be older than their schema: removes the fields that the definition no
/// longer declares, and fills in defaults.
void refine_stored(const CustomVersion& version, api::CustomResource& object);

/// The strategies of upstream: status only by its subresource where there is one, generation counts changes of
/// everything but metadata and status (of everything but metadata, where the status is a part like others).
void prepare_for_create(const CustomVersion& version, api::Object& object);
void prepare_for_update(const CustomVersion& version, api::Object& updated, const api::Object& old);
void prepare_for_status_update(api::Object& updated, const api::Object& old);

/// Metadata and schema. `old` is null for creates. With the subresource "status" only the status is looked at.
std::vector<StatusCause> validate(const CustomVersion& version, const api::Object& object, const api::Object* old,
                                  std::string_view subresource, api::Level level);

/// Fails when an object has no replicas to show: a scale can then be written, and not be read.
Status check_has_replicas(const CustomVersion& version, const api::Object& object);
/// The scale subresource, by the definition's paths.
Result<api::autoscalingv1::Scale> read_scale(const CustomVersion& version, const api::Object& object);
Status write_scale(const CustomVersion& version, const api::autoscalingv1::Scale& scale, api::Object& object);

/// What a field selector compares; "" where the path leads nowhere.
std::string selected_text(const api::structural::JsonPath& path, const api::CustomResource& object);

}  // namespace trireme::apiserver::extensions
