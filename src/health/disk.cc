#include "health/disk.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <cerrno>

#include "base/descriptor.h"
#include "linux/reserve_file.h"

namespace trireme::health {

Outcome check_disks(const std::vector<std::pair<std::string, int64_t>>& folders, const std::string& file) {
  constexpr Duration kWhileFull = std::chrono::seconds(5);
  // After an error, ext4 refuses to open files for writing, but may still show the mount as writable.
  if (!Descriptor(::open(file.c_str(), O_WRONLY | O_CLOEXEC)).valid() && (errno == EROFS || errno == EIO)) {
    return {Status::unavailable(fmt::format("the file system of {} is read-only or has failed", file)), kCheckInterval,
            kFailingDiskRemedy};
  }
  for (const auto& [folder, least] : folders) {
    const std::optional<int64_t> free = linux::free_bytes(folder);
    if (!free || *free >= least << 20) continue;
    return {Status::unavailable(fmt::format("the disk of {} has less than {} MiB free", folder, least)), kWhileFull,
            "Delete the pod and the claim that fill it, or files; `du -x` finds them"};
  }
  return {};
}

}  // namespace trireme::health
