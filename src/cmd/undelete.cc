#include "recovery/undelete.h"

#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "process/table.h"

namespace trireme::cmd {

int undelete_command(const std::vector<std::string>& words) {
  recovery::UndeleteOptions options;
  FlagSet flags(
      "trireme undelete [KIND/NAME] [-n NAMESPACE] [--revision N] [--with-dependents] [--dry-run]\n\n"
      "Recreates an object that was deleted in the last day, as it was last. Without an object: lists what was "
      "deleted. Run it on the control plane's machine.");
  flags.add("namespace", &options.ns, "namespace of the object (default: default; of the list: all)").also("n");
  process::add_output_flag(flags, options.output);
  flags.add("revision", &options.revision, "bring back this revision (see `trireme history`) instead of the last");
  flags.add("with-dependents", &options.with_dependents,
            "also what was deleted with it: a namespace's objects, the objects of a custom kind, what it owned");
  flags.add("dry-run", &options.dry_run, "print what would come back, and change nothing");
  process::add_access_flags(flags, options.access, "as administrator");
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return recovery::undelete_object(data, arguments, options);
  });
}

}  // namespace trireme::cmd
