#include "diagnosis/running_machines.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <utility>

#include "config/folder_access.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/process.h"
#include "settings/input.h"

namespace trireme::diagnosis {
namespace {

struct RunningMachine {
  pid_t pid = 0;
  std::string command;
  std::vector<std::string> flags;
  std::string data_dir;  ///< Empty without the flag --data-dir.
};

bool is_trusted_neighbour(pid_t pid) {
  const std::string status = linux::read_file(fmt::format("/proc/{}/status", pid)).value_or("");
  const auto has_real_uid = [&](uid_t uid) { return status.find(fmt::format("\nUid:\t{}\t", uid)) != status.npos; };
  // Each network namespace has its own inode for this table. Unlike /proc/PID/ns/net, any user may look at it.
  std::error_code error;
  return (has_real_uid(0) || has_real_uid(::geteuid())) &&
         std::filesystem::equivalent(fmt::format("/proc/{}/net/tcp", pid), "/proc/self/net/tcp", error);
}

std::vector<RunningMachine> running_machines() {
  constexpr std::string_view kJoinedFlag = "--data-dir=";
  std::vector<RunningMachine> machines;
  for (const pid_t pid : linux::all_processes()) {
    if (!linux::read_file(fmt::format("/proc/{}/comm", pid)).value_or("").starts_with("trireme")) continue;
    const std::vector<std::string> args = linux::command_line_of(pid);
    if (args.size() < 2 || (args[1] != "up" && args[1] != "server" && args[1] != "join")) continue;
    RunningMachine machine{pid, args[1], {args.begin() + 2, args.end()}};
    for (size_t i = 2; i < args.size(); ++i) {
      if (args[i - 1] == "--data-dir") machine.data_dir = args[i];
      if (args[i].starts_with(kJoinedFlag)) machine.data_dir = args[i].substr(kJoinedFlag.size());
    }
    if (is_trusted_neighbour(pid)) machines.push_back(std::move(machine));
  }
  return machines;
}

}  // namespace

pid_t visible_process(const std::string& data_dir) {
  if (config::check_folder_readable(data_dir).ok()) return host::Host{{data_dir}}.running_process();
  const std::string installed = config::installed_data_dir(std::string(config::kDefaultDataDir));
  for (const RunningMachine& machine : running_machines()) {
    if (config::DataFolder::at(machine.data_dir.empty() ? installed : machine.data_dir).data_dir == data_dir)
      return machine.pid;
  }
  return 0;
}

std::vector<std::string> flags_of_running_cluster() {
  const std::string installed = config::installed_data_dir();
  if (linux::exists(installed + "/lock") || visible_process(installed) != 0) return {};
  for (const RunningMachine& machine : running_machines()) {
    if (machine.command != "up" || !machine.data_dir.starts_with('/')) continue;
    if (visible_process(config::DataFolder::at(machine.data_dir).data_dir) != machine.pid) continue;
    // The flags may be those of another release, or name files that this user cannot read.
    if (settings::Input(settings::Role::kInspect, "").read_named_files(machine.flags).ok()) return machine.flags;
    return {"--data-dir", machine.data_dir};
  }
  return {};
}

}  // namespace trireme::diagnosis
