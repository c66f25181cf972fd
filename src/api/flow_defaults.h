#pragma once

#include <string_view>
#include <vector>

#include "api/types/flowcontrolv1.h"

/// The default objects of API priority and fairness.
/// https://kubernetes.io/docs/concepts/cluster-administration/flow-control/
namespace trireme::api::flowcontrolv1 {

/// The server resets the spec of a default object that has this annotation with the value "true".
inline constexpr std::string_view kAutoUpdate = "apf.kubernetes.io/autoupdate-spec";

/// Upstream's flow schemas and priority levels.
std::vector<FlowSchema> default_schemas();
std::vector<PriorityLevelConfiguration> default_levels();

/// Whether the schema and the level of this name have a fixed spec, and apply even when they have been deleted.
inline bool is_mandatory(std::string_view name) { return name == "exempt" || name == "catch-all"; }

}  // namespace trireme::api::flowcontrolv1
