#pragma once

#include <fcntl.h>
#include <sys/vfs.h>

#include <cerrno>
#include <csignal>
#include <cstdint>
#include <string>

#include "base/descriptor.h"

namespace trireme::linux {

enum class OpenForWriting { kNo, kYes, kUnknown };

/// Whether any process, in any namespace, has the file open for writing. Links are followed. The kernel tells it by
/// refusing a read lease (fcntl(2)). The answer is unknown if the file cannot be opened, if its file system has no
/// leases, or if it is another user's and this process lacks CAP_LEASE.
///
/// inotify reports a close just before the kernel stops counting the writer, so ask again later after `kYes`.
inline OpenForWriting open_for_writing(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  // A writer that breaks the lease would end this process with SIGIO. SIGURG is ignored by default.
  if (!file.valid() || ::fcntl(file.get(), F_SETSIG, SIGURG) != 0) return OpenForWriting::kUnknown;
  if (::fcntl(file.get(), F_SETLEASE, F_RDLCK) == 0) {
    // Closing is not enough, because a child that another thread has just forked shares the lease.
    ::fcntl(file.get(), F_SETLEASE, F_UNLCK);
    return OpenForWriting::kNo;
  }
  struct statfs system {};
  if (errno != EAGAIN || ::fstatfs(file.get(), &system) != 0) return OpenForWriting::kUnknown;
  // NFS and SMB also refuse a lease that their server has not delegated.
  constexpr uint32_t kNfs = 0x6969;
  constexpr uint32_t kCifs = 0xFF534D42;
  constexpr uint32_t kSmb2 = 0xFE534D42;
  const auto type = static_cast<uint32_t>(system.f_type);
  return type == kNfs || type == kCifs || type == kSmb2 ? OpenForWriting::kUnknown : OpenForWriting::kYes;
}

}  // namespace trireme::linux
