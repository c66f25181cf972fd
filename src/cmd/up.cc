#include <string>
#include <utility>
#include <vector>

#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "machine/leave.h"
#include "machine/server.h"
#include "process/command_line.h"
#include "settings/resolve.h"

namespace trireme::cmd {
namespace {

Status run_machine(settings::Role role, std::string usage, const std::vector<std::string>& words) {
  settings::Input input(role, std::move(usage));
  input.flags().set_common(
      "config data-dir node-name node-ip network ingress disable https-port apiserver-cert-extra-sans no-node etcd");
  if (process::print_help_if_asked(input.flags(), words)) return {};
  TRY(input.read(words).status());
  input.begin_log();
  return machine::run_server(input);
}

Status leave_servers(const std::vector<std::string>& words) {
  settings::Input input(settings::Role::kInspect, "trireme server leave [flags of the server]");
  bool dry_run = false;
  add_dry_run_flag(input.flags(), dry_run);
  input.flags().set_common("config data-dir dry-run");
  if (process::print_help_if_asked(input.flags(), words)) return {};
  TRY(input.read(words).status());
  const settings::Settings settings = settings::resolve_here(input).settings;
  if (!settings.server) return Status::not_found(fmt::format("no server of {} runs here", settings.machine.data_dir));
  return machine::leave_control_plane(*settings.server, dry_run);
}

}  // namespace

int up(const std::vector<std::string>& words) {
  return exit_code(run_machine(settings::Role::kUp, "trireme up [flags]", words));
}

int server(const std::vector<std::string>& words) {
  if (!words.empty() && words.front() == "leave") return exit_code(leave_servers({words.begin() + 1, words.end()}));
  return exit_code(run_machine(
      settings::Role::kServer,
      "trireme server [flags]\n       trireme server leave [--dry-run]\n\nEach flag is also a setting of "
      "/etc/trireme/config.yaml; --help=yaml prints such a file. `leave` takes this server out of a control plane of "
      "several.",
      words));
}

}  // namespace trireme::cmd
