#pragma once

#include <string>

#include "controllers/runtime/controller.h"

namespace trireme::controllers {

/// The result of a pass that has a deadline in `delay` (zero: none). The key returns by then also after a failure,
/// whose back-off may be far longer.
inline Result<Outcome> end_of_pass(Controller& controller, const std::string& key, const Status& status,
                                   Duration delay) {
  if (status.ok()) return Outcome::again_after(delay);
  if (delay > Duration::zero()) controller.enqueue_after(key, delay);
  return status;
}

}  // namespace trireme::controllers
