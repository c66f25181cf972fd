#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "api/types/networkingv1.h"

namespace trireme::diagnosis {

/// What the API says about a pod and its surroundings.
struct PodFacts {
  api::corev1::Pod pod;
  std::vector<api::corev1::Event> events = {};  ///< Of the pod and of its claims, oldest first.
  std::optional<api::corev1::Node> node = {};   ///< Absent when the pod has none, or it cannot be read.
  std::vector<api::corev1::PersistentVolumeClaim> claims = {};
  std::vector<api::networkingv1::NetworkPolicy> policies = {};  ///< Of the pod's namespace.
};

struct Explanation {
  bool healthy = false;
  std::string cause;   ///< Whole sentences.
  std::string remedy;  ///< Likewise; may be empty.

  std::string paragraph() const { return remedy.empty() ? cause : cause + " " + remedy; }
};

/// Follows a pod's life from scheduling to readiness, and names the first step that fails. Pure.
Explanation explain_pod(const PodFacts& facts);

/// The same for a controller that could not create pods; `message` is the API server's refusal.
Explanation explain_refusal(const std::string& subject, const std::string& message);

}  // namespace trireme::diagnosis
