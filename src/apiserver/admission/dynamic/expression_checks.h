#pragma once

#include "api/object.h"
#include "api/validation/field.h"

namespace trireme::apiserver::admission {

/// Adds a problem for each expression of a policy or a webhook configuration that does not compile, unless the stored
/// object has it, too. Does nothing for other objects.
void check_expressions(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors);

}  // namespace trireme::apiserver::admission
