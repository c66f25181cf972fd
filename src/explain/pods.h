#pragma once

#include <optional>

#include "explain/explanation.h"
#include "explain/history.h"
#include "explain/reader.h"

namespace trireme::explain {

/// Reads the pod's surroundings, and explains it with them.
Explanation explain_object(Reader& reader, const api::corev1::Pod& pod);

/// The explanation of one pod that is not well, by preference one with trouble. Finished pods and pods that are being
/// deleted do not count. `lead` is the first sentence.
std::optional<Explanation> explain_unwell_pod(Reader& reader, const Objects<api::corev1::Pod>& pods,
                                              const std::string& lead = {});

/// `present` judges `pods` by what they do now. This adds the history of their runs, whose deaths may make it worse.
/// `subject` is "Deployment web".
Explanation with_history(Reader& reader, const std::string& subject, const History& history,
                         const Objects<api::corev1::Pod>& pods, Explanation present);

/// `well`, which calls the pods or their workload ready, unless there is evidence against one of them.
Explanation unless_contradicted(Reader& reader, const Objects<api::corev1::Pod>& pods, Explanation well);

}  // namespace trireme::explain
