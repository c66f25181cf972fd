#pragma once

#include <optional>

#include "explain/reader.h"

/// What goes wrong inside a pod that runs and is ready: answers 5xx, and processes that are killed for memory.
namespace trireme::explain {

/// The answers 5xx that the ingress has passed on from the pod. They are a trouble if they are ongoing.
std::optional<Explanation> server_errors(Reader& reader, const api::corev1::Pod& pod);
bool has_server_errors(Reader& reader, const api::corev1::Pod& pod);

/// With cgroup v1 the kernel kills a worker process, and its container continues. The kernel keeps no times, so that is
/// a trouble only at a rate of two kills in ten minutes.
std::optional<Explanation> killed_processes(Reader& reader, const api::corev1::Pod& pod);

/// Adds to the failure of a request what the pod that got it shows: killed processes, or else its log and a known
/// cause.
Explanation with_backend_cause(Reader& reader, const api::corev1::Pod& pod, Explanation failure);

}  // namespace trireme::explain
