#include "health/disk.h"

#include <fmt/format.h>

#include "linux/reserve_file.h"

namespace trireme::health {

Outcome check_disks(const std::vector<std::string>& folders, const std::string& etcd_folder) {
  constexpr int64_t kLeastFreeMebibytes = 16;
  // More than a member takes from its reserve to start on a full disk. Each file of its log has 64 MB.
  constexpr int64_t kLeastFreeMebibytesOfEtcd = 96;
  // The kernel sends no event when a disk fills.
  constexpr Duration kWithRoom = std::chrono::minutes(1);
  constexpr Duration kWhileFull = std::chrono::seconds(5);
  for (const std::string& folder : folders) {
    const std::optional<int64_t> free = linux::free_bytes(folder);
    const int64_t least = folder == etcd_folder ? kLeastFreeMebibytesOfEtcd : kLeastFreeMebibytes;
    if (!free || *free >= least << 20) continue;
    return {Status::unavailable(fmt::format("the disk of {} has less than {} MiB free", folder, least)), kWhileFull,
            "Delete the pod and the claim that fill it, or files; `du -x` finds them"};
  }
  return {{}, kWithRoom};
}

}  // namespace trireme::health
