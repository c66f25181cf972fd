#pragma once

#include <functional>
#include <optional>
#include <string>

#include "api/runs.h"
#include "api/types/networkingv1.h"
#include "explain/crash_causes.h"
#include "explain/explanation.h"
#include "explain/reader.h"

namespace trireme::explain {

/// A Secret or ConfigMap that a pod needs.
struct MissingReference {
  std::string kind;
  std::string name;
  std::string key;            ///< Empty when the whole object is missing.
  std::string referrer = {};  ///< The fields of the pod's spec that name it, as those of a Suspect.
};

/// What the API says about a pod and its surroundings.
struct PodFacts {
  const api::corev1::Pod& pod;
  WallTime now;
  Events events = {};
  std::optional<Explanation> node_trouble = {};
  std::optional<Explanation> claim_trouble = {};
  std::optional<MissingReference> missing = {};
  std::vector<Suspect> references = {};  ///< The Secrets and ConfigMaps that the pod reads, up to a missing one.
  std::string missing_pull_secret = {};
  Objects<api::networkingv1::NetworkPolicy> policies = {};  ///< Of the pod's namespace.
  /// The end of a container's log, or of its predecessor's. May be null.
  std::function<std::string(const std::string& container, bool previous)> last_output = nullptr;
  /// The cause of a container's failure, if other objects show it. May be null.
  std::function<std::optional<Explanation>(const Symptom&)> known_cause = nullptr;
};

/// Whether the pod has completed, or is ready and not in a loop of restarts.
bool is_well(const api::corev1::Pod& pod, WallTime now);

/// Follows a pod's life from scheduling to readiness, and names the first step that fails. Pure.
Explanation explain_pod(const PodFacts& facts);

/// Why a run of the pod has died, whatever the pod does now. With End::kPodFailed, `facts` may be of a sibling. Pure.
Explanation explain_death(const PodFacts& facts, const api::Run& run);

}  // namespace trireme::explain
