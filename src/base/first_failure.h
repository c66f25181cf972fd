#pragma once

#include "base/status.h"

namespace trireme {

/// Keeps the first failure of steps that do not depend on each other, so that a pass attempts them all. Not
/// thread-safe.
class FirstFailure {
 public:
  void note(const Status& status) {
    if (status_.ok()) status_ = status;
  }
  /// OK if no step has failed.
  const Status& status() const { return status_; }

 private:
  Status status_;
};

}  // namespace trireme
