#pragma once

#include <optional>

#include "explain/reader.h"

/// The connections that the service proxy has refused: to a port that a Service lacks, or to one without endpoints.
namespace trireme::explain {

/// For a refusal of `pod`. Absent if the Service accepts such connections by now. It is a trouble if it is ongoing.
std::optional<Explanation> judge_refused_call(Reader& reader, const api::corev1::Pod& pod,
                                              const api::RequestFailure& refusal);

/// The refusals of all clients at the Service's own ports, on the nodes that were fetched. It names no client.
std::optional<api::RequestFailure> refused_clients(Reader& reader, const api::corev1::Service& service);

}  // namespace trireme::explain
