#include "operations/upgrade/service.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <vector>

#include "base/text.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::operations {
namespace {

constexpr const char* kResumingUnit = "trireme-upgrade.service";
constexpr const char* kResumingLink = "multi-user.target.wants/trireme-upgrade.service";

}  // namespace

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
  if (error == std::string::npos || checked.message().contains("unknown flag --dry-run")) return {};
  return Status::bad_request(checked.message().substr(error + kErrorPrefix.size()));
}

Status begin_restart(const host::Host& host, const std::string& command) {
  if (command.empty()) return host.systemctl({"restart", "--no-block", host.unit()});
  return linux::ChildProcess::spawn(
             {{"/bin/sh", "-c", command}, {}, host.data.upgrade_folder() + "/log", /*new_session=*/true})
      .status();
}

Status add_resuming_unit(const host::Host& host, const std::string& upgrader) {
  const std::string program = host::quoted_for_unit(upgrader);
  const std::string data = host::quoted_for_unit(host.data.data_dir);
  const std::string unit = host.unit_file(kResumingUnit);
  const std::string link = host.unit_file(kResumingLink);
  TRY(linux::replace_file(unit,
                          fmt::format("[Unit]\nDescription=Finish an interrupted upgrade of Trireme\n"
                                      "After=network-online.target\nRequiresMountsFor={0} {1}\n\n"
                                      "[Service]\nExecStart={0} upgrade --resume --data-dir {2}\n",
                                      program, data, replace_all(data, "$", "$$")),
                          0644));
  if (::symlink(unit.c_str(), link.c_str()) != 0 && errno != EEXIST) return linux::errno_status("link", link, errno);
  return linux::sync_parent(link);
}

Status remove_resuming_unit(const host::Host& host) {
  TRY(linux::remove_tree(host.unit_file(kResumingLink)));
  return linux::remove_tree(host.unit_file(kResumingUnit));
}

Status refresh_installation(const host::Host& host, const std::string& program) {
  if (!linux::exists(host.unit_file(host.unit()))) return {};
  TRY(linux::run_program({program, "install", host.is_node() ? "join" : "server", "--no-start"}).status());
  return host.systemctl({"daemon-reload"});
}

}  // namespace trireme::operations
