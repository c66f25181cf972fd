#pragma once

#include "explain/explanation.h"
#include "explain/reader.h"

namespace trireme::explain {

/// A claim that waits for its first pod is healthy, because its class asks for that.
Explanation explain_object(Reader& reader, const api::corev1::PersistentVolumeClaim& claim);

}  // namespace trireme::explain
