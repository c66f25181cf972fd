#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "operations/runner.h"

namespace trireme::operations {

/// Where commands are linked. Flatcar has the second on its PATH, because the first is read-only there.
inline constexpr const char* kCommandFolder = "/usr/local/bin";
inline constexpr const char* kOtherCommandFolder = "/opt/bin";

/// A step for what is only a convenience: its failure is printed, and does not fail the plan.
Step as_convenience(Step step);

/// Adds the convenience that makes `place` a symbolic link to `target`, unless something is at `place`.
void add_link_step(const host::Host& host, std::string_view place, const std::string& target, std::vector<Step>& steps);

/// The same for root's kubeconfig on a server.
void add_kubeconfig_step(const host::Host& host, std::vector<Step>& steps);

}  // namespace trireme::operations
