#include "operations/uninstall/uninstall.h"

#include <fmt/format.h>
#include <unistd.h>

#include "base/text.h"
#include "cmd/command_table.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "cmd/help.h"
#include "linux/file.h"
#include "linux/process.h"
#include "operations/members/members.h"
#include "operations/reset/reset.h"
#include "process/command_line.h"
#include "settings/resolve.h"

namespace trireme::cmd {
namespace {

constexpr const char* kUninstallUsage =
    "trireme uninstall [--keep-data | --delete-volumes] [--dry-run]\n\n"
    "Stops the service, ends the pods, and removes the cluster's data, the settings, the units and the unpacked "
    "release. If there are local volumes, a flag must say what becomes of them.";

Status run_uninstall(const std::vector<std::string>& words) {
  settings::Input input(settings::Role::kInspect, kUninstallUsage, std::string(config::kDefaultDataDir));
  FlagSet& flags = input.flags();
  operations::Uninstallation uninstallation{.own_program = linux::executable_of(::getpid()).value_or("")};
  operations::Runner runner;
  bool deletes_volumes = false;
  bool force = false;
  flags.add("keep-data", &uninstallation.keeps_data,
            "keep the settings, state, images and volumes for a later installation");
  flags.add("delete-volumes", &deletes_volumes, "delete the data of local volumes, too");
  flags.add("force", &force, "uninstall a server although the others lose their quorum by that");
  add_dry_run_flag(flags, runner.dry_run);
  if (process::print_help_if_asked(with_only_settings(flags, ""), words)) return {};
  TRY(input.read(words).status());
  if (::geteuid() != 0) return {Reason::kForbidden, "uninstalling needs root"};
  if (uninstallation.keeps_data && deletes_volumes)
    return Status::bad_request("flags --keep-data and --delete-volumes exclude each other");
  const settings::Settings settings = settings::resolve_here(input).settings;
  runner.host.data = settings.machine;
  const std::vector<std::string> volumes = linux::list_dir(settings.machine.local_path_folder());
  if (!volumes.empty() && !uninstallation.keeps_data && !deletes_volumes && !runner.dry_run) {
    return Status::bad_request(
        fmt::format("nothing was changed, because {} has the data of volumes: {}. Add --keep-data or --delete-volumes",
                    settings.machine.local_path_folder(), join_texts(volumes, ", ")));
  }
  if (settings.server && !force) TRY(operations::check_member_may_go(*settings.server));
  for (const auto& [name, text] : manual_files()) uninstallation.manuals.push_back(name);
  uninstallation.reset = [&] { return operations::reset(runner, settings, uninstallation.keeps_data); };
  TRY(operations::uninstall(runner, uninstallation));
  if (!runner.dry_run)
    fmt::print("Trireme is uninstalled{}\n",
               uninstallation.keeps_data ? fmt::format("; {} and /etc/trireme stay", settings.machine.data_dir) : "");
  return {};
}

}  // namespace

int uninstall_command(const std::vector<std::string>& words) { return exit_code(run_uninstall(words)); }

}  // namespace trireme::cmd
