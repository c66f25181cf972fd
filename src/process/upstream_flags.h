#pragma once

#include <string_view>

#include "base/flags.h"

namespace trireme::process {

/// Adds the flags that upstream's `component` ("kube-apiserver", …) has and ours does not: those without a
/// meaning here are accepted with a note, those whose user would rely on something that is not there are refused.
/// Called after the component's own flags were added.
void add_upstream_flags(FlagSet& flags, std::string_view component);

}  // namespace trireme::process
