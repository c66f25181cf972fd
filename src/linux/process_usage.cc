#include "linux/process_usage.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <filesystem>

#include "base/text.h"
#include "linux/file.h"
#include "linux/unix_socket.h"

namespace trireme::linux {
namespace {

/// The rest of the line that begins with `key`, without blanks around it; empty if there is no such line.
std::string_view rest_of_line(std::string_view text, std::string_view key) {
  for (const std::string_view line : split_list(text, '\n')) {
    if (line.starts_with(key)) return trimmed(line.substr(key.size()));
  }
  return {};
}

uint64_t leading_number(std::string_view text) {
  uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

}  // namespace

Result<ProcessUsage> process_usage(const std::string& proc) {
  // Columns of the file stat, as proc(5) counts them.
  constexpr size_t kState = 3, kMinorFaults = 10, kMajorFaults = 12, kUser = 14, kSystem = 15, kThreads = 20,
                   kStarted = 22;
  TRY_ASSIGN(const std::string stat, read_file(proc + "/stat"));
  TRY_ASSIGN(const std::string status, read_file(proc + "/status"));
  TRY_ASSIGN(const std::string machine, read_file(proc + "/../stat"));
  // The program's name, in parentheses, may contain blanks.
  const auto columns = split_list(std::string_view(stat).substr(stat.rfind(')') + 1), ' ');
  if (columns.size() <= kStarted - kState) return Status::internal(proc + "/stat has too few columns");
  const auto column = [&](size_t number) { return leading_number(columns[number - kState]); };
  const auto bytes = [&](std::string_view key) { return leading_number(rest_of_line(status, key)) * 1024; };
  const uint64_t tick = 1'000'000'000 / static_cast<uint64_t>(::sysconf(_SC_CLK_TCK));
  return ProcessUsage{.usage = {.cpu_nanoseconds = (column(kUser) + column(kSystem)) * tick,
                                .memory_usage_bytes = bytes("VmRSS:"),
                                .memory_working_set_bytes = bytes("VmRSS:"),
                                .memory_rss_bytes = bytes("RssAnon:"),
                                .page_faults = column(kMinorFaults) + column(kMajorFaults),
                                .major_page_faults = column(kMajorFaults),
                                .processes = column(kThreads)},
                      .started = WallTime(std::chrono::seconds(leading_number(rest_of_line(machine, "btime ")) +
                                                               column(kStarted) * tick / 1'000'000'000)),
                      .swap_bytes = bytes("VmSwap:"),
                      .cgroup = std::string(rest_of_line(read_file(proc + "/cgroup").value_or(""), "0::"))};
}

OpenFiles open_files(const std::string& proc) {
  OpenFiles files;
  const std::filesystem::path folder = proc + "/fd";
  for (const std::string& name : list_dir(folder)) {
    std::error_code closed;
    ++files.descriptors;
    if (std::filesystem::read_symlink(folder / name, closed).native().starts_with("socket:")) ++files.sockets;
  }
  return files;
}

std::optional<uint64_t> open_files_limit(const std::string& proc) {
  const auto limits = read_file(proc + "/limits");
  const std::string_view line = limits.ok() ? rest_of_line(*limits, "Max open files") : std::string_view();
  return line.empty() ? std::nullopt : std::optional(leading_number(line));
}

Result<pid_t> listening_process(const std::string& socket_path) {
  TRY_ASSIGN(const Descriptor socket, open_unix_socket(socket_path, SocketRole::kConnect));
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
    return errno_status("ask for the process behind", socket_path, errno);
  if (peer.pid == 0) return Status::not_found("the process behind " + socket_path + " is in another PID namespace");
  return peer.pid;
}

}  // namespace trireme::linux
