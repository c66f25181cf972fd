#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace trireme::kubelet {

/// Numbers of CPUs or of NUMA nodes.
using IdSet = std::set<int>;

/// The kernel's list format: "0-3,8". Nothing when the text is not of it.
std::optional<IdSet> parse_cpu_list(std::string_view text);
std::string cpu_list_text(const IdSet& ids);

/// Bytes by resource name: "memory", "hugepages-2Mi".
using MemoryAmounts = std::map<std::string, uint64_t>;

/// Which CPUs share a core, and which CPUs and memory belong to which NUMA node.
struct Topology {
  struct Cpu {
    int core = 0;  ///< The lowest CPU of its core.
    int node = 0;
  };
  std::map<int, Cpu> cpus;
  std::map<int, MemoryAmounts> memory;  ///< By NUMA node; there is at least one. "memory" excludes huge pages.
};

Topology read_topology(const std::string& sysfs = "/sys");

/// The huge pages of a folder such as /sys/kernel/mm/hugepages.
MemoryAmounts read_huge_pages(const std::string& folder);

}  // namespace trireme::kubelet
