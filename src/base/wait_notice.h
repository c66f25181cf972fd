#pragma once

#include <string>
#include <string_view>

#include "base/clock.h"

namespace trireme {

/// Tells the user of a terminal what a command has been waiting for, once that has taken five seconds. Scripts, which
/// read the command's output, see nothing. Used by one thread.
class WaitNotice {
 public:
  explicit WaitNotice(const Clock& clock) : clock_(clock) {}
  /// For each round of the wait. Prints at most every five seconds, and no cause twice in a row.
  void show(std::string_view cause);

 private:
  const Clock& clock_;
  Duration shown_at_ = clock_.monotonic();
  std::string shown_;
};

}  // namespace trireme
