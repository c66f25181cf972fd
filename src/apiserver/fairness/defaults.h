#pragma once

#include <string_view>
#include <vector>

#include "api/types/flowcontrolv1.h"

/// API priority and fairness. https://kubernetes.io/docs/concepts/cluster-administration/flow-control/
namespace trireme::apiserver::fairness {

namespace flowcontrol = api::flowcontrolv1;

/// The server resets the spec of a default object that has this annotation with the value "true".
inline constexpr std::string_view kAutoUpdate = "apf.kubernetes.io/autoupdate-spec";

/// Upstream's flow schemas and priority levels.
std::vector<flowcontrol::FlowSchema> default_schemas();
std::vector<flowcontrol::PriorityLevelConfiguration> default_levels();

/// Whether the schema and the level of this name apply even when they have been deleted or changed.
inline bool is_mandatory(std::string_view name) { return name == "exempt" || name == "catch-all"; }

}  // namespace trireme::apiserver::fairness
