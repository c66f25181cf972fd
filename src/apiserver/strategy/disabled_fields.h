#pragma once

#include "api/level.h"
#include "api/object.h"

namespace trireme::apiserver::strategy {

/// Empties the fields of features that the release `level` does not enable by default, as upstream does with every
/// write: pods, what holds a pod template, claims, volumes, endpoint slices, leases and nodes. Clients get no warning.
/// A field stays when `old`, the stored object, uses the feature already. `old` is null for a new object.
void drop_disabled_fields(api::Object& object, const api::Object* old, api::Level level);

}  // namespace trireme::apiserver::strategy
