#pragma once

#include <vector>

#include "api/object.h"
#include "apiserver/watch/caches.h"
#include "base/status.h"

namespace trireme::apiserver {

/// The part of validating device classes, resource claims and their templates that needs more than the object:
/// selectors must compile, and administrative access needs a label on the namespace. Adds to `problems`; other kinds
/// have none.
void check_device_requests(const api::Object& object, const api::Object* old, Caches& caches,
                           std::vector<StatusCause>& problems);

}  // namespace trireme::apiserver
