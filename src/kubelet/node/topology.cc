#include "kubelet/node/topology.h"

#include <fmt/format.h>
#include <unistd.h>

#include <charconv>
#include <cstdlib>

#include "base/quantity.h"
#include "base/text.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

constexpr int kMostCpus = 1 << 16;

IdSet read_cpu_list(const std::string& file) {
  return parse_cpu_list(linux::read_file(file).value_or("")).value_or(IdSet());
}

}  // namespace

std::optional<IdSet> parse_cpu_list(std::string_view text) {
  IdSet ids;
  for (const std::string_view range : split_list(text)) {
    const char* const end = range.data() + range.size();
    int first = 0;
    auto parsed = std::from_chars(range.data(), end, first);
    int last = first;
    if (parsed.ec == std::errc() && parsed.ptr != end && *parsed.ptr == '-')
      parsed = std::from_chars(parsed.ptr + 1, end, last);
    if (parsed.ec != std::errc() || parsed.ptr != end || first < 0 || last < first || last >= kMostCpus)
      return std::nullopt;
    for (int id = first; id <= last; ++id) ids.insert(id);
  }
  return ids;
}

std::string cpu_list_text(const IdSet& ids) {
  std::string text;
  for (const int id : ids) {
    const bool continues = ids.contains(id - 1);
    if (!continues) text += fmt::format("{}{}", text.empty() ? "" : ",", id);
    if (continues && !ids.contains(id + 1)) text += fmt::format("-{}", id);
  }
  return text;
}

MemoryAmounts read_huge_pages(const std::string& folder) {
  constexpr std::string_view kPrefix = "hugepages-";
  MemoryAmounts pages;
  for (const std::string& name : linux::list_dir(folder)) {
    if (!name.starts_with(kPrefix)) continue;
    const int64_t page_bytes = std::atoll(name.c_str() + kPrefix.size()) * 1024;  // "hugepages-2048kB"
    const std::string count = linux::read_file(fmt::format("{}/{}/nr_hugepages", folder, name)).value_or("");
    pages[std::string(kPrefix) + Quantity::of(page_bytes, Quantity::Format::kBinarySi).to_string()] =
        static_cast<uint64_t>(page_bytes * std::atoll(count.c_str()));
  }
  return pages;
}

Topology read_topology(const std::string& sysfs) {
  const std::string system = sysfs + "/devices/system";
  Topology topology;
  for (const int cpu : read_cpu_list(system + "/cpu/online")) {
    const IdSet siblings = read_cpu_list(fmt::format("{}/cpu/cpu{}/topology/thread_siblings_list", system, cpu));
    topology.cpus[cpu].core = siblings.empty() ? cpu : *siblings.begin();
  }
  const auto add_node = [&](int node, uint64_t bytes, const std::string& huge_pages) {
    MemoryAmounts& memory = topology.memory[node] = read_huge_pages(huge_pages);
    for (const auto& [name, reserved] : memory) bytes -= std::min(reserved, bytes);
    memory["memory"] = bytes;
  };
  for (const int node : read_cpu_list(system + "/node/online")) {
    const std::string folder = fmt::format("{}/node/node{}", system, node);
    for (const int cpu : read_cpu_list(folder + "/cpulist")) {
      if (topology.cpus.contains(cpu)) topology.cpus[cpu].node = node;
    }
    constexpr std::string_view kTotal = "MemTotal:";
    const std::string info = linux::read_file(folder + "/meminfo").value_or("");
    const size_t at = info.find(kTotal);
    const uint64_t kilobytes =
        at == std::string::npos ? 0 : std::strtoull(info.c_str() + at + kTotal.size(), nullptr, 10);
    add_node(node, kilobytes * 1024, folder + "/hugepages");
  }
  if (topology.memory.empty()) {  // A kernel without NUMA.
    add_node(0, static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)),
             sysfs + "/kernel/mm/hugepages");
  }
  return topology;
}

}  // namespace trireme::kubelet
