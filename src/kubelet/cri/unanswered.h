#pragma once

#include "base/status.h"

namespace trireme::kubelet::cri {

/// Whether a call has ended without the runtime's answer. The call may or may not have had its effect, so nothing is
/// killed or deleted because of it (docs/adr/0024-unknown-is-an-outcome.md).
inline bool is_unanswered(const Status& status) {
  return status.is(Reason::kTimeout) || status.is(Reason::kServiceUnavailable);
}

}  // namespace trireme::kubelet::cri
