#pragma once

#include "api/object.h"
#include "api/validation/field.h"

namespace trireme::apiserver::extensions {

/// Adds a problem for each rule of a definition that has a wrong type, may cost too much or refuses a default. A schema
/// that the stored definition `old` has, too, is not checked again. Does nothing for other objects.
void check_rules(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors);

}  // namespace trireme::apiserver::extensions
