#pragma once

#include "explain/explanation.h"
#include "explain/reader.h"

namespace trireme::explain {

/// Whether a deletion has taken longer than controllers need, after the object's grace period.
bool is_overdue(const api::metav1::ObjectMeta& metadata, WallTime now);

/// For an object of any kind that has a deletion timestamp.
Explanation explain_deletion(std::string_view kind, const api::metav1::ObjectMeta& metadata, WallTime now);

Explanation explain_object(Reader& reader, const api::corev1::Namespace& ns);

}  // namespace trireme::explain
