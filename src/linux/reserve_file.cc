#include "linux/reserve_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/descriptor.h"

namespace trireme::linux {

std::optional<int64_t> free_bytes(const std::string& path) {
  struct statfs info {};
  if (::statfs(path.c_str(), &info) != 0 || info.f_blocks == 0) return std::nullopt;
  // ext4 keeps some blocks for root, and up to this many more for itself.
  constexpr int64_t kBlocksOfExt4 = 4096;
  const bool has_more = info.f_type == EXT4_SUPER_MAGIC && ::geteuid() == 0;
  const int64_t of_root = has_more ? static_cast<int64_t>(info.f_bfree) - kBlocksOfExt4 : 0;
  return std::max(static_cast<int64_t>(info.f_bavail), of_root) * info.f_frsize;
}

int64_t ReserveFile::size() const {
  struct stat info {};
  return ::stat(path_.c_str(), &info) == 0 ? info.st_size : 0;
}

void ReserveFile::fill(int64_t least_free) const {
  const int64_t held = size();
  if (held >= bytes_) return;
  const int64_t free = free_bytes(std::filesystem::path(path_).parent_path()).value_or(0);
  const int64_t wanted = std::min(bytes_, (free + held) / 4);
  if (wanted <= held || free < least_free) return;
  const Descriptor file(::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (file.valid()) static_cast<void>(::fallocate(file.get(), 0, 0, wanted));
}

bool ReserveFile::release(int64_t bytes) const {
  const int64_t held = size();
  const Descriptor file(::open(path_.c_str(), O_WRONLY | O_CLOEXEC));
  // ext4 hands the blocks out again only after its journal has the change.
  return held > 0 && ::ftruncate(file.get(), std::max<int64_t>(held - bytes, 0)) == 0 && ::fsync(file.get()) == 0;
}

}  // namespace trireme::linux
