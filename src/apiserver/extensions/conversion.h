#pragma once

#include <span>

#include "api/object.h"
#include "apiserver/extensions/definitions.h"

/// Custom objects in other versions than they were written in.
/// https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definition-versioning/
namespace trireme::apiserver::extensions {

/// The object in the version `target`: converted by the definition's webhook, or else with the same members.
Result<api::Object> convert(const CustomVersion& target, const api::Object& object);

/// Replaces the objects that are of another version by their conversions, with few calls of the webhook.
Status convert_stored(const CustomVersion& target, std::span<CachedPointer> objects);

}  // namespace trireme::apiserver::extensions
