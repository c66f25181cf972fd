#include "diagnosis/listeners.h"

#include <fmt/format.h>

#include <filesystem>
#include <set>

#include "base/text.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::diagnosis {

std::string listener_on(int port) {
  constexpr size_t kAddress = 1, kState = 3, kInode = 9;  // Columns of proc_net_tcp(5).
  constexpr std::string_view kListening = "0A";
  std::set<std::string> sockets;
  for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    const std::string text = linux::read_file(table).value_or("");
    for (const std::string_view line : split_list(text, '\n')) {
      const auto columns = split_list(line, ' ');
      if (columns.size() <= kInode || columns[kState] != kListening ||
          !columns[kAddress].ends_with(fmt::format(":{:04X}", port)))
        continue;
      sockets.insert(fmt::format("socket:[{}]", columns[kInode]));
    }
  }
  if (sockets.empty()) return {};
  for (const pid_t pid : linux::all_processes()) {
    for (const std::string& descriptor : linux::list_dir(fmt::format("/proc/{}/fd", pid))) {
      std::error_code ignored;
      if (!sockets.contains(
              std::filesystem::read_symlink(fmt::format("/proc/{}/fd/{}", pid, descriptor), ignored).string()))
        continue;
      return fmt::format("{} (process {})", trimmed(linux::read_file(fmt::format("/proc/{}/comm", pid)).value_or("")),
                         pid);
    }
  }
  return "a process";
}

}  // namespace trireme::diagnosis
