#include "base/process_metrics.h"

#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "base/text.h"
#include "base/version.h"

namespace trireme::metrics {

void print_process(std::string& out, WallTime started) {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  auto seconds = [](const timeval& t) { return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6; };
  long pages_total = 0;
  long pages_resident = 0;
  std::ifstream("/proc/self/statm") >> pages_total >> pages_resident;
  const auto entries_of = [](const char* folder) {
    std::error_code error;
    const auto entries = std::filesystem::directory_iterator(folder, error);
    return static_cast<double>(std::distance(begin(entries), end(entries)));
  };
  long page = sysconf(_SC_PAGESIZE);
  auto sink = std::back_inserter(out);
  auto gauge = [&](std::string_view name, std::string_view type, double value) {
    fmt::format_to(sink, "# TYPE {} {}\n{} {}\n", name, type, name, value);
  };
  gauge("process_cpu_seconds_total", "counter", seconds(usage.ru_utime) + seconds(usage.ru_stime));
  gauge("process_resident_memory_bytes", "gauge", static_cast<double>(pages_resident * page));
  gauge("process_virtual_memory_bytes", "gauge", static_cast<double>(pages_total * page));
  gauge("process_open_fds", "gauge", entries_of("/proc/self/fd"));
  // Dashboards show a component's concurrency by this name.
  out += "# HELP go_goroutines Threads of this process, which is not written in Go.\n";
  gauge("go_goroutines", "gauge", entries_of("/proc/self/task"));
  const std::string_view minor = split(kVersion, '.')[1];
  fmt::format_to(
      sink,
      "# TYPE kubernetes_build_info gauge\nkubernetes_build_info{{git_version=\"{}\",major=\"1\",minor=\"{}\"}} 1\n",
      kVersion, minor);
  gauge("process_start_time_seconds", "gauge", std::chrono::duration<double>(started.time_since_epoch()).count());
}

}  // namespace trireme::metrics
