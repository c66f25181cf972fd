#include "base/wait_notice.h"

#include <fmt/format.h>
#include <unistd.h>

namespace trireme {

void WaitNotice::show(std::string_view cause) {
  if (cause == shown_ || clock_.monotonic() - shown_at_ < std::chrono::seconds(5) || ::isatty(STDERR_FILENO) == 0)
    return;
  fmt::print(stderr, "  waiting: {}\n", cause);
  shown_ = cause;
  shown_at_ = clock_.monotonic();
}

}  // namespace trireme
