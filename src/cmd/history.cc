#include "recovery/history.h"

#include "cmd/commands.h"
#include "cmd/data_commands.h"

namespace trireme::cmd {

int history_command(const std::vector<std::string>& words) {
  recovery::HistoryOptions options;
  FlagSet flags(
      "trireme history KIND/NAME [-n NAMESPACE] [--revision N] [--diff]\n\n"
      "Lists what happened to an object in the last day, also when it was deleted. Run it on the control plane's "
      "machine.");
  flags.add("namespace", &options.ns, "namespace of the object");
  flags.add("n", &options.ns, "the same");
  flags.add("revision", &options.revision, "print the object as it was at this revision");
  flags.add("diff", &options.diff, "print what each change changed; with --revision only that one");
  flags.add("kubeconfig", &options.kubeconfig,
            "how to ask the API server for custom kinds (default: as administrator)");
  return run_data_command(flags, words, [&](const config::ClusterOptions& data, const auto& arguments) {
    return recovery::print_history(data, arguments, options);
  });
}

}  // namespace trireme::cmd
