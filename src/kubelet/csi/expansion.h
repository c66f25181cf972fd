#pragma once

#include <functional>

#include "api/types/corev1.h"
#include "client/client.h"

namespace trireme::kubelet {

/// Finishes the expansion of a claim whose volume has grown: calls `expand` with the new size and records the outcome
/// in the claim's status. Returns whether there was anything to do. `size_on_node` is kept between calls, because a
/// volume that several nodes write is expanded on each of them.
/// https://kubernetes.io/docs/concepts/storage/persistent-volumes/#expanding-persistent-volumes-claims
Result<bool> expand_on_node(client::Client& client, const api::corev1::ObjectReference& claim, WallTime now,
                            Quantity& size_on_node, const std::function<Status(int64_t bytes)>& expand);

}  // namespace trireme::kubelet
