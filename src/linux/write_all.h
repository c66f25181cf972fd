#pragma once

#include <unistd.h>

#include <cerrno>
#include <string_view>

#include "linux/file.h"

namespace trireme::linux {

/// `name` is for the message of a failure.
inline Status write_all(int fd, std::string_view name, std::string_view data) {
  while (!data.empty()) {
    const ssize_t written = ::write(fd, data.data(), data.size());
    if (written < 0 && errno != EINTR) return errno_status("write", name, errno);
    if (written > 0) data.remove_prefix(static_cast<size_t>(written));
  }
  return {};
}

}  // namespace trireme::linux
