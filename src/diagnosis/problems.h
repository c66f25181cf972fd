#pragma once

#include <optional>
#include <vector>

#include "client/client.h"
#include "config/machine.h"
#include "health/problem.h"

namespace trireme::diagnosis {

/// The problems of the process that runs on this machine, and those that other machines have published through
/// `cluster`. On a joined node it also tries to reach an API server, and through `cluster` some kubelets. A problem
/// that several servers report comes once.
std::vector<health::Problem> find_problems(const config::Machine& machine, const std::optional<client::Client>& cluster,
                                           WallTime now);

}  // namespace trireme::diagnosis
