#pragma once

#include "api/object.h"
#include "apiserver/registry/writer.h"

namespace trireme::apiserver {

/// Creates the default flow schemas and priority levels that are missing, and resets those that ask for it.
Status keep_default_flow_objects(Writer& writer);

/// Sets the condition Dangling of every flow schema: whether its priority level is missing.
Status mark_dangling_schemas(Writer& writer, WallTime now);

/// Whether a write of `object` may change that condition.
bool concerns_flow_control(const api::Object& object);

}  // namespace trireme::apiserver
