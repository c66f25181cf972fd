#pragma once

#include "api/types/corev1.h"

namespace trireme::api {

/// The part of a pod that network policies need: identity, labels, node, phase, addresses and named ports. It is all
/// that the API server shows a node of other nodes' pods.
corev1::Pod slim_pod(const corev1::Pod& pod);

}  // namespace trireme::api
