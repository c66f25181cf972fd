#include "machine/reset.h"

#include <fmt/format.h>

#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "process/command_line.h"
#include "settings/resolve.h"

namespace trireme::cmd {

int reset(const std::vector<std::string>& words) {
  bool keep_data = false;
  settings::Input input(
      settings::Role::kInspect,
      "trireme reset [--data-dir DIR] [--keep-data] [--dry-run]\n\n"
      "Ends this machine's pods, undoes their network, and deletes the data folder with the cluster's state, keys, "
      "images and volumes. A folder that Trireme has not made is left alone.");
  FlagSet& flags = input.flags();
  flags.add("keep-data", &keep_data, "end the pods and undo their network, but keep state, images and volumes");
  bool dry_run = false;
  add_dry_run_flag(flags, dry_run);
  flags.set_common("data-dir keep-data dry-run");
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = input.read(words, words.size());
  Status status = arguments.status();
  // `trireme reset DIR` means DIR, and would remove what is in the default folder.
  if (status.ok() && !arguments->empty()) {
    status = Status::bad_request(fmt::format(
        "unexpected argument \"{}\"; nothing was removed (--data-dir names the folder)", arguments->front()));
  }
  if (status.ok()) status = machine::reset(settings::resolve_here(input).settings, keep_data, dry_run);
  return exit_code(status);
}

}  // namespace trireme::cmd
