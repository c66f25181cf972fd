#pragma once

#include "api/object.h"
#include "api/validation/field.h"
#include "apiserver/watch/caches.h"

namespace trireme::apiserver {

/// The part of validating device classes, resource claims and their templates that needs more than the object:
/// selectors must compile, and administrative access needs a label on the namespace. Adds to `errors`; other kinds
/// have none.
void check_device_requests(const api::Object& object, const api::Object* old, Caches& caches,
                           api::validation::ErrorList& errors);

}  // namespace trireme::apiserver
