#include "linux/stop_processes.h"

#include <fmt/format.h>
#include <sys/syscall.h>

#include <algorithm>
#include <charconv>
#include <csignal>

#include "base/wait_until.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::linux {
namespace {

/// A field of /proc/PID/status; 0 when there is no such process.
uint64_t status_number(pid_t pid, std::string_view name, int base) {
  const std::string status = read_file(fmt::format("/proc/{}/status", pid)).value_or("");
  const std::string label = fmt::format("\n{}:\t", name);
  const size_t at = status.find(label);
  uint64_t number = 0;
  if (at != std::string::npos)
    std::from_chars(status.data() + at + label.size(), status.data() + status.size(), number, base);
  return number;
}

bool has_sigterm_in(pid_t pid, std::string_view mask) {
  return (status_number(pid, mask, 16) >> (SIGTERM - 1) & 1) != 0;
}

/// sigwait unblocks its signals while it waits. True if that is unknown, as for a process that never sleeps.
bool may_await_signals(pid_t pid) {
  std::string call;
  const auto is_asleep = [&] {
    call = read_file(fmt::format("/proc/{}/syscall", pid)).value_or("");
    return !call.starts_with("running");
  };
  if (!wait_until(is_asleep, std::chrono::seconds(1)) || call.empty()) return true;
  constexpr int kOf32BitPrograms[] = {177, 421};  // rt_sigtimedwait and rt_sigtimedwait_time64 on x86 and ARM.
  const auto is_in = [&](int number) { return call.starts_with(fmt::format("{} ", number)); };
  return is_in(SYS_rt_sigtimedwait) || std::ranges::any_of(kOf32BitPrograms, is_in);
}

}  // namespace

FirstProcesses::FirstProcesses() {
  for (const pid_t pid : all_processes()) {
    // The line before NSpgid has the process's id in each of its namespaces.
    if (read_file(fmt::format("/proc/{}/status", pid)).value_or("").contains("\t1\nNSpgid:"))
      cgroups_[pid] = read_file(fmt::format("/proc/{}/cgroup", pid)).value_or("");
  }
}

bool FirstProcesses::discards_sigterm(const std::string& container_id) const {
  const auto is_inside = [&](const auto& each) { return each.second.contains(container_id); };
  if (std::ranges::count_if(cgroups_, is_inside) != 1) return false;
  const pid_t pid = std::ranges::find_if(cgroups_, is_inside)->first;
  // A container that shares its pod's processes may have started a process 1 of its own.
  const auto parent = read_file(fmt::format("/proc/{}/cgroup", status_number(pid, "PPid", 10)));
  if (!parent.ok() || parent->contains(container_id)) return false;
  if (has_sigterm_in(pid, "SigCgt") || has_sigterm_in(pid, "SigIgn")) return false;
  // An init such as tini alternates between blocking and awaiting, so one reading could miss both.
  for (int reading = 0; reading < 3; ++reading) {
    if (has_sigterm_in(pid, "SigBlk") || may_await_signals(pid)) return false;
  }
  return true;
}

void ask_to_stop(std::vector<pid_t> processes, Duration grace) {
  const auto handles = [](pid_t pid) { return has_sigterm_in(pid, "SigCgt"); };
  // An init such as tini has no handler: it waits for the signal, and passes it on.
  std::erase_if(processes,
                [&](pid_t pid) { return !handles(pid) && std::ranges::none_of(children_of({pid}), handles); });
  for (const pid_t pid : processes) ::kill(pid, SIGTERM);
  wait_until([&] { return std::ranges::none_of(processes, [](pid_t pid) { return executable_of(pid).has_value(); }); },
             grace);
}

std::vector<pid_t> children_of(const std::vector<pid_t>& parents) {
  std::vector<pid_t> children = all_processes();
  std::erase_if(children, [&](pid_t pid) {
    return std::ranges::count(parents, static_cast<pid_t>(status_number(pid, "PPid", 10))) == 0;
  });
  return children;
}

}  // namespace trireme::linux
