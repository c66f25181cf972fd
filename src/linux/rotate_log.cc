#include "linux/rotate_log.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/descriptor.h"
#include "linux/file.h"

namespace trireme::linux {

Status rotate_log(const std::string& path, int64_t limit) {
  const Descriptor log(::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
  if (!log.valid()) return errno == ENOENT ? Status() : errno_status("open", path, errno);
  struct stat info = {};
  if (::fstat(log.get(), &info) != 0 || info.st_size <= limit) return {};
  const std::string older = path + ".1";
  const Descriptor copy(::open(older.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
  off_t from = info.st_size - limit;
  // The log is emptied even without a copy, because a full disk is the likely cause of that.
  const bool copied = copy.valid() && ::sendfile(copy.get(), log.get(), &from, static_cast<size_t>(limit)) >= 0;
  Status status = copied ? Status() : errno_status("write", older, errno);
  return ::ftruncate(log.get(), 0) == 0 ? status : errno_status("truncate", path, errno);
}

}  // namespace trireme::linux
