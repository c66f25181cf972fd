#include "cluster/leftovers.h"

#include <csignal>
#include <fstream>
#include <iterator>
#include <span>
#include <thread>

#include "base/text.h"
#include "linux/cgroup.h"

namespace trireme::cluster {

Status kill_and_remove_group(const std::string& cgroup) {
  TRY_ASSIGN(const linux::Cgroups groups, linux::Cgroups::detect());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (true) {
    for (const pid_t pid : groups.processes(cgroup)) ::kill(pid, SIGKILL);
    Status removed = groups.remove(cgroup);
    if (removed.ok() || removed.is(Reason::kForbidden) || std::chrono::steady_clock::now() > deadline) return removed;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

std::string last_log_lines(const std::string& file, size_t count) {
  constexpr std::streamoff kTail = 8192;
  std::ifstream log(file, std::ios::ate);
  log.seekg(std::max<std::streamoff>(0, static_cast<std::streamoff>(log.tellg()) - kTail));
  const std::string tail(std::istreambuf_iterator<char>(log), {});
  const std::vector<std::string_view> lines = split_list(tail, '\n');
  return join_texts(std::span(lines).last(std::min(count, lines.size())), "\n");
}

}  // namespace trireme::cluster
