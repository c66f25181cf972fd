#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/types/apiextensionsv1.h"
#include "api/validation/field.h"

namespace trireme::api::structural {

/// Whether the schema of a definition's version, at `at`, is structural and sound: types everywhere, nothing that
/// OpenAPI knows and upstream forbids, defaults that the schema itself allows. `has_status`: the version has the status
/// subresource, which leaves less to the schema's root.
/// https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#specifying-a-structural-schema
void check_schema(const apiextensionsv1::JSONSchemaProps& schema, bool has_status, const validation::Path& at,
                  validation::ErrorList& errors);

/// The paths of what `check_schema` finds wrong with single levels of a structural schema. Null if the schema is not
/// structural, has a wrong default, or has more errors than an ErrorList keeps.
std::optional<std::vector<std::string>> faulty_paths(const apiextensionsv1::JSONSchemaProps& schema,
                                                     const validation::Path& at, Level level);

/// Whether some level has a default.
bool has_defaults(const apiextensionsv1::JSONSchemaProps& schema);

}  // namespace trireme::api::structural
