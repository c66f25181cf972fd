#pragma once

#include <sys/eventfd.h>

#include "base/descriptor.h"

namespace trireme {

/// Wakes a thread that waits in poll or epoll: `fd()` is readable from `notify()` until `clear()`. It is an eventfd.
/// Thread-safe; no call blocks.
class Wakeup {
 public:
  Wakeup() : event_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

  /// False when the kernel refused the eventfd. The constructor has then set errno, and the other calls do nothing.
  bool valid() const { return event_.valid(); }
  int fd() const { return event_.get(); }

  void notify() const { ::eventfd_write(fd(), 1); }
  void clear() const {
    eventfd_t count = 0;
    ::eventfd_read(fd(), &count);
  }

 private:
  Descriptor event_;
};

}  // namespace trireme
