#pragma once

#include <vector>

#include "api/object.h"
#include "base/status.h"

namespace trireme::apiserver::admission {

/// Adds a problem for each expression of a policy or a webhook configuration that does not compile, unless the stored
/// object has it, too. Does nothing for other objects.
void check_expressions(const api::Object& object, const api::Object* old, std::vector<StatusCause>& problems);

}  // namespace trireme::apiserver::admission
