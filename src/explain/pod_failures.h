#pragma once

#include <optional>

#include "explain/reader.h"

/// What a pod's own requests have met: refusals of the API server and of the service proxy, drops by network
/// policies, and failed lookups.
namespace trireme::explain {

/// Whether anything is recorded of the pod, by the API server or on the nodes that were fetched. It reads no object.
bool has_recorded_failures(Reader& reader, const api::corev1::Pod& pod);

/// One failure of each sort whose cause still exists, the worst first, with those of backend_failures.h. Drops and
/// lookups are never a trouble, because healthy programs look up names that do not exist, and policies are meant to
/// drop.
std::optional<Explanation> recorded_failure(Reader& reader, const api::corev1::Pod& pod);

/// Fetches the evidence of the nodes of one namespace's pods. If it has policies or Ingresses, all nodes are asked,
/// because a receiver's node drops, too, and the ingress may run on any.
void fetch_evidence(Reader& reader, const Objects<api::corev1::Pod>& pods);
void fetch_all_evidence(Reader& reader);

}  // namespace trireme::explain
