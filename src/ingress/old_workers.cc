#include "ingress/old_workers.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <functional>
#include <utility>
#include <vector>

#include "linux/process.h"
#include "linux/process_usage.h"
#include "linux/stop_processes.h"

namespace trireme::ingress {

int end_oldest_workers(pid_t master, uint64_t memory_bytes) {
  struct Worker {
    pid_t pid;
    WallTime started;
    uint64_t bytes;
  };
  std::vector<Worker> workers;
  for (const pid_t pid : linux::children_of({master})) {
    const std::vector<std::string> title = linux::command_line_of(pid);
    if (title.empty() || !title.front().starts_with("nginx: worker process is shutting down")) continue;
    if (const auto used = linux::process_usage(fmt::format("/proc/{}", pid)); used.ok())
      workers.push_back({pid, used->started, used->usage.memory_rss_bytes});
  }
  std::ranges::sort(workers, std::greater(), [](const Worker& each) { return std::pair(each.started, each.pid); });
  uint64_t held = 0;
  int ended = 0;
  for (const Worker& worker : workers) {
    held += worker.bytes;
    if (held > memory_bytes && ::kill(worker.pid, SIGTERM) == 0) ++ended;
  }
  return ended;
}

}  // namespace trireme::ingress
