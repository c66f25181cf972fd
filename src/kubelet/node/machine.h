#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kubelet/node/topology.h"

namespace trireme::kubelet {

/// What the node is made of. Read once.
struct MachineInfo {
  std::string host_name;
  std::string machine_id;
  std::string system_uuid;
  std::string boot_id;
  std::string kernel_version;
  std::string os_image;
  std::string architecture;  ///< Go's name: "amd64", "arm64"
  int cpus = 1;
  uint64_t memory_bytes = 0;
  uint64_t swap_bytes = 0;
  MemoryAmounts huge_pages;
};

MachineInfo read_machine_info();

struct FilesystemSpace {
  uint64_t capacity_bytes = 0;
  uint64_t available_bytes = 0;
  uint64_t inodes = 0;
  uint64_t inodes_free = 0;
  uint64_t used_bytes = 0;  ///< Less than capacity minus available where blocks are reserved for root.
};
/// Of the file system that holds `path`; zeros when it cannot be read.
FilesystemSpace filesystem_space(const std::string& path);

uint64_t available_memory();

struct SwapSpace {
  uint64_t used_bytes = 0;
  uint64_t free_bytes = 0;
};
SwapSpace swap_space();

/// Processes and threads.
struct ProcessCounts {
  uint64_t limit = 0;
  uint64_t running = 0;
};
ProcessCounts process_counts();

/// Whether the kernel enforces AppArmor profiles.
bool apparmor_enabled();

/// The kernel settings that upstream's kubelet wants and that differ below `sysctl_dir`: "kernel/panic is 0, not 10".
std::vector<std::string> unexpected_kernel_settings(const std::string& sysctl_dir = "/proc/sys");

/// The machine's addresses to report: `wanted` when given, else that of the default route.
std::vector<std::string> node_addresses(const std::vector<std::string>& wanted);

}  // namespace trireme::kubelet
