#pragma once

#include "explain/explanation.h"
#include "explain/reader.h"

namespace trireme::explain {

/// A cordoned node is healthy, and the explanation mentions the cordon.
Explanation explain_object(Reader& reader, const api::corev1::Node& node);

}  // namespace trireme::explain
