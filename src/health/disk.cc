#include "health/disk.h"

#include <fmt/format.h>

#include "linux/reserve_file.h"

namespace trireme::health {

Outcome check_disks(const std::vector<std::pair<std::string, int64_t>>& folders) {
  // The kernel sends no event when a disk fills.
  constexpr Duration kWithRoom = std::chrono::minutes(1);
  constexpr Duration kWhileFull = std::chrono::seconds(5);
  for (const auto& [folder, least] : folders) {
    const std::optional<int64_t> free = linux::free_bytes(folder);
    if (!free || *free >= least << 20) continue;
    return {Status::unavailable(fmt::format("the disk of {} has less than {} MiB free", folder, least)), kWhileFull,
            "Delete the pod and the claim that fill it, or files; `du -x` finds them"};
  }
  return {{}, kWithRoom};
}

}  // namespace trireme::health
