#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "linux/pressure.h"

/// Control groups, v1 and v2 alike, by direct use of the file system (the "cgroupfs driver") or as slices of systemd.
namespace trireme::linux {

/// Values absent are left as they are. Units are cgroup v1's, as in the OCI and CRI messages.
struct CgroupLimits {
  std::optional<uint64_t> cpu_shares;
  std::optional<int64_t> cpu_quota_us;  ///< Per `cpu_period_us`; -1: no limit.
  uint64_t cpu_period_us = 100'000;
  std::optional<int64_t> memory_bytes;  ///< -1: no limit.
  std::optional<int64_t> pids;          ///< -1: no limit.

  bool operator==(const CgroupLimits&) const = default;
};

struct CgroupUsage {
  uint64_t cpu_nanoseconds = 0;  ///< Cumulative.
  uint64_t memory_usage_bytes = 0;
  uint64_t memory_working_set_bytes = 0;  ///< Usage without inactive page cache.
  uint64_t memory_rss_bytes = 0;
  uint64_t page_faults = 0;
  uint64_t major_page_faults = 0;
  uint64_t processes = 0;
};

/// What only monitoring asks for. Counters are cumulative; a limit of 0 is none.
struct CgroupDetails {
  uint64_t user_nanoseconds = 0;
  uint64_t system_nanoseconds = 0;
  uint64_t cpu_periods = 0;
  uint64_t throttled_periods = 0;
  uint64_t throttled_nanoseconds = 0;
  uint64_t cpu_shares = 0;
  uint64_t cpu_quota_us = 0;
  uint64_t cpu_period_us = 0;
  uint64_t memory_limit_bytes = 0;
  uint64_t memory_reservation_bytes = 0;
  uint64_t swap_limit_bytes = 0;  ///< With v1, of memory and swap together.
  uint64_t threads_limit = 0;
  uint64_t memory_peak_bytes = 0;
  uint64_t memory_cache_bytes = 0;
  uint64_t memory_mapped_bytes = 0;
  uint64_t swap_bytes = 0;
  uint64_t limit_hits = 0;  ///< How often the memory limit was reached.
  uint64_t oom_kills = 0;
  struct Disk {
    uint64_t read_bytes = 0, written_bytes = 0, reads = 0, writes = 0;
  };
  std::map<std::string, Disk> disks;  ///< By device number: "254:0".
};

/// The folders of systemd's slices for a path: "/a.slice/a-b_c.slice" for "/a/b-c". A scope at its end is kept.
std::string slice_path(std::string_view path);

/// v2's cpu.weight for v1's cpu.shares (KEP-2254's formula).
uint64_t cpu_weight_from_shares(uint64_t shares);

/// The hierarchies of one host. Paths are absolute within each hierarchy: "/kubepods/burstable/pod1". Immutable after
/// `detect`, so thread-safe.
class Cgroups {
 public:
  /// Finds v2 when it alone is mounted with controllers at `root`, otherwise every v1 controller below it.
  static Result<Cgroups> detect(const std::string& root = "/sys/fs/cgroup");

  /// The same hierarchies, in which groups are slices of systemd. Callers still name them "/kubepods/burstable".
  Cgroups through_systemd() const;

  bool v2() const { return !unified_.empty(); }
  /// The group's folder within each hierarchy, which is how container runtimes and cAdvisor name it.
  std::string folder_of(std::string_view path) const { return systemd_ ? slice_path(path) : std::string(path); }
  /// Whether the kernel can limit the group's use of swap.
  bool limits_swap(std::string_view path) const;

  /// Creates the group and its missing parents, in every hierarchy, and delegates the controllers to it.
  Status create(std::string_view path) const;
  /// Moves a process into the group, which is created without delegating any controller. 0 is this process.
  Status enter(std::string_view path, pid_t pid = 0) const;
  bool exists(std::string_view path) const;
  Status apply(std::string_view path, const CgroupLimits& limits) const;
  /// Removes the group and the groups below it. Fails while processes are in them; OK when absent.
  Status remove(std::string_view path) const;
  std::vector<std::string> children(std::string_view path) const;
  /// Processes in the group and the groups below it.
  std::vector<pid_t> processes(std::string_view path) const;
  Result<CgroupUsage> usage(std::string_view path) const;
  CgroupDetails details(std::string_view path) const;
  /// The group's own limit in bytes; 0: none.
  uint64_t memory_limit(std::string_view path) const;
  /// `resource` is "cpu", "memory" or "io". Nothing when the group is not in a v2 hierarchy or the kernel has no PSI.
  std::optional<Pressure> pressure(std::string_view path, std::string_view resource) const;

 private:
  std::string file(std::string_view controller, std::string_view path, std::string_view name) const;
  std::vector<std::string> roots() const;
  std::vector<std::string> roots_without_controllers() const;

  std::string slice_of(std::string_view path) const;

  bool systemd_ = false;
  std::string unified_;                        // v2's mount point, or empty
  std::string hybrid_;                         // v2 mounted beside v1, where the runtime makes empty groups, or empty
  std::map<std::string, std::string> mounts_;  // v1: controller to its mount point
};

}  // namespace trireme::linux
