#include "upgrade/service.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <vector>

#include "base/text.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::upgrade {
namespace {

constexpr const char* kResumingUnit = "/etc/systemd/system/trireme-upgrade.service";
constexpr const char* kResumingLink = "/etc/systemd/system/multi-user.target.wants/trireme-upgrade.service";

bool is_joined_node(const config::DataFolder& folder) { return linux::exists(folder.membership_file()); }

std::string unit_of(const config::DataFolder& folder) { return host::unit_name(is_joined_node(folder)); }

}  // namespace

Status check_not_packaged(const std::string& program) {
  const std::vector<std::string> queries[] = {{"dpkg-query", "--search", program},
                                              {"rpm", "--query", "--file", program},
                                              {"pacman", "-Qo", program},
                                              {"apk", "info", "--who-owns", program}};
  bool is_owned = program.starts_with("/nix/store/") || program.starts_with("/snap/");
  for (const std::vector<std::string>& query : queries)
    is_owned = is_owned || linux::run_program(query, {.timeout = std::chrono::minutes(1)}).ok();
  if (!is_owned) return {};
  return {Reason::kForbidden, fmt::format("{} belongs to a package: upgrade it with the package manager", program)};
}

Status check_runs_under_systemd(const config::DataFolder& folder, pid_t pid) {
  const std::string main_pid =
      linux::run_program({"systemctl", "show", "--property=MainPID", unit_of(folder)}).value_or("");
  if (trimmed(main_pid) == fmt::format("MainPID={}", pid)) return {};
  return Status::bad_request(
      fmt::format("Trireme does not run as {} here. `trireme install` makes it a service; for another init system set "
                  "upgrade-restart-command",
                  unit_of(folder)));
}

Status check_accepts_settings(const std::string& program, const config::DataFolder& folder, pid_t pid) {
  std::vector<std::string> command = linux::command_line_of(pid);
  if (command.empty()) return Status::unavailable("Trireme has just stopped");
  command.front() = program;
  command.insert(command.end(), {"--data-dir=" + folder.data_dir, "--dry-run"});
  const Status checked = linux::run_program(command, {.timeout = std::chrono::minutes(1),
                                                      .folder = fmt::format("/proc/{}/cwd", pid),
                                                      .quote_arguments = false})
                             .status();
  constexpr std::string_view kErrorPrefix = "trireme: ";
  const size_t error = checked.message().find(kErrorPrefix);
  if (error == std::string::npos || checked.message().find("unknown flag --dry-run") != std::string::npos) return {};
  return Status::bad_request(checked.message().substr(error + kErrorPrefix.size()));
}

Status restart(const config::DataFolder& folder, const Record& record) {
  if (record.restart_command.empty())
    return linux::run_program({"systemctl", "restart", "--no-block", unit_of(folder)}).status();
  const linux::SpawnOptions options{
      {"/bin/sh", "-c", record.restart_command}, {}, folder.upgrade_folder() + "/log", /*new_session=*/true};
  return linux::ChildProcess::spawn(options).status();
}

Status add_resuming_unit(const config::DataFolder& folder, const std::string& upgrader) {
  const std::string program = host::quoted_for_unit(upgrader);
  const std::string data = host::quoted_for_unit(folder.data_dir);
  TRY(linux::replace_file(kResumingUnit,
                          fmt::format("[Unit]\nDescription=Finish an interrupted upgrade of Trireme\n"
                                      "After=network-online.target\nRequiresMountsFor={0} {1}\n\n"
                                      "[Service]\nExecStart={0} upgrade --resume --data-dir {2}\n",
                                      program, data, replace_all(data, "$", "$$")),
                          0644));
  if (::symlink(kResumingUnit, kResumingLink) != 0 && errno != EEXIST)
    return linux::errno_status("link", kResumingLink, errno);
  return linux::sync_parent(kResumingLink);
}

Status remove_resuming_unit() {
  TRY(linux::remove_tree(kResumingLink));
  return linux::remove_tree(kResumingUnit);
}

Status refresh_installation(const config::DataFolder& folder, const std::string& program) {
  if (!linux::exists("/etc/systemd/system/" + unit_of(folder))) return {};
  TRY(linux::run_program({program, "install", is_joined_node(folder) ? "join" : "server", "--no-start"}).status());
  return linux::run_program({"systemctl", "daemon-reload"}).status();
}

}  // namespace trireme::upgrade
