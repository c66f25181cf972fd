#include "recovery/undelete.h"

#include "cmd/commands.h"
#include "cmd/data_commands.h"

namespace trireme::cmd {

int undelete_command(const std::vector<std::string>& words) {
  recovery::UndeleteOptions options;
  FlagSet flags(
      "trireme undelete [KIND/NAME] [-n NAMESPACE] [--revision N] [--with-dependents] [--dry-run]\n\n"
      "Recreates an object that was deleted in the last day, as it was last. Without an object: lists what was\n"
      "deleted. Run it on the control plane's machine.");
  flags.add("namespace", &options.ns, "namespace of the object (default: default; of the list: all)");
  flags.add("n", &options.ns, "the same");
  flags.add("revision", &options.revision, "bring back this revision (see `trireme history`) instead of the last");
  flags.add("with-dependents", &options.with_dependents,
            "also what was deleted with it: a namespace's objects, the objects of a custom kind, what it owned");
  flags.add("dry-run", &options.dry_run, "print what would come back, and change nothing");
  flags.add("kubeconfig", &options.kubeconfig, "how to reach the API server, and as whom (default: as administrator)");
  return run_data_command(flags, words, [&](const config::ClusterOptions& data, const auto& arguments) {
    return recovery::undelete_object(data, arguments, options);
  });
}

}  // namespace trireme::cmd
