#pragma once

#include <string>
#include <string_view>

#include "api/types/corev1.h"
#include "api/validation/field.h"
#include "apiserver/strategy/warning_list.h"

/// Deprecated, ambiguous and ineffective parts of pods, in upstream's order and words.
namespace trireme::apiserver::strategy {

/// Adds what is to be said of a pod, or of a workload's template at `root` (empty for pods).
void warn_pod(const api::metav1::ObjectMeta& metadata, const api::corev1::PodSpec& spec,
              const api::validation::Path& root, WarningList& out);

/// Adds "AT: MESSAGE", the form of most warnings.
void warn(WarningList& out, const api::validation::Path& at, std::string_view message);

/// Why a node's label should not be used any more; empty for all but a few labels.
std::string_view deprecated_node_label(std::string_view label);
/// Adds a warning for each requirement on such a label, and for a preference's values that are no label values.
void warn_node_term(const api::corev1::NodeSelectorTerm& term, const api::validation::Path& at, WarningList& out,
                    bool is_preference = false);
/// Adds a warning for a claim whose size is no whole number of bytes.
void warn_claim_size(const api::corev1::PersistentVolumeClaimSpec& spec, const api::validation::Path& at,
                     WarningList& out);

}  // namespace trireme::apiserver::strategy
