#include "explain/nodes.h"

#include <fmt/format.h>

#include "api/conditions.h"

namespace trireme::explain {
namespace {

struct NodeProblem {
  std::string_view condition;
  const char* cause;
  const char* remedy;
};

constexpr NodeProblem kNodeProblems[] = {
    {"NetworkUnavailable", "has no network for pods", "Run `trireme doctor` on that machine, or check its CNI plugin."},
    {"MemoryPressure", "is short of memory and evicts pods",
     "Give its pods memory limits, move some to another node, or add memory."},
    {"DiskPressure", "is short of disk space and evicts pods", "Free space on that machine, or enlarge its disk."},
    {"PIDPressure", "is short of process IDs and evicts pods", "Find the pod that starts them, or set podPidsLimit."},
};

}  // namespace

Explanation explain_object(Reader& /*reader*/, const api::corev1::Node& node) {
  const std::string& name = node.metadata.name;
  const auto* ready = api::find_condition(node.status.conditions, api::corev1::kNodeReady);
  if (ready == nullptr || ready->status == api::corev1::kConditionUnknown) {
    const bool has_reported = ready != nullptr && ready->reason != "NodeStatusNeverUpdated";
    return trouble(fmt::format("Node {} has {}.", name, has_reported ? "stopped reporting" : "never reported"),
                   "Check that the machine runs and reaches the server, with `trireme doctor` on it; if it is gone for "
                   "good, delete its Node object.");
  }
  if (ready->status != api::corev1::kConditionTrue) {
    return trouble(fmt::format("Node {} is not ready: {}", name, clause(ready->message)),
                   "Run `trireme doctor` on that machine.");
  }
  for (const NodeProblem& problem : kNodeProblems) {
    if (api::is_condition_true(node.status.conditions, problem.condition))
      return trouble(fmt::format("Node {} {}.", name, problem.cause), problem.remedy);
  }
  if (!node.spec.unschedulable) return healthy(fmt::format("Node {} is ready.", name));
  return healthy(fmt::format("Node {} is ready, but cordoned.", name),
                 fmt::format("It takes new pods again after `kubectl uncordon {}`.", name));
}

}  // namespace trireme::explain
