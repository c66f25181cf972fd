#include "kubelet/server/network_usage.h"

#include <fmt/format.h>

#include <charconv>

#include "base/text.h"
#include "linux/file.h"

namespace trireme::kubelet {

NetworkUsage parse_network_usage(std::string_view text) {
  constexpr size_t kColumnsOfADirection = 8;
  NetworkUsage usage;
  for (const std::string_view line : split_list(text, '\n')) {
    const size_t colon = line.find(':');
    const std::string_view name = line.substr(0, colon);
    const auto columns = split_list(line.substr(colon + 1), ' ');
    if (colon == std::string_view::npos || columns.size() < 2 * kColumnsOfADirection || name == "lo" ||
        name.starts_with("veth"))
      continue;
    const auto number = [&](size_t column) {
      uint64_t value = 0;
      std::from_chars(columns[column].data(), columns[column].data() + columns[column].size(), value);
      return value;
    };
    const auto traffic = [&](size_t first) {
      return Traffic{number(first), number(first + 1), number(first + 2), number(first + 3)};
    };
    usage[std::string(name)] = {traffic(0), traffic(kColumnsOfADirection)};
  }
  return usage;
}

NetworkUsage node_network_usage() { return parse_network_usage(linux::read_file("/proc/net/dev").value_or("")); }

NetworkUsage pod_network_usage(const linux::Cgroups& cgroups, const std::string& group) {
  for (const pid_t pid : cgroups.processes(group)) {
    if (const auto text = linux::read_file(fmt::format("/proc/{}/net/dev", pid)); text.ok())
      return parse_network_usage(*text);
  }
  return {};
}

}  // namespace trireme::kubelet
