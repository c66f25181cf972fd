#include "recovery/history.h"

#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "process/table.h"

namespace trireme::cmd {

int history_command(const std::vector<std::string>& words) {
  recovery::HistoryOptions options;
  FlagSet flags(
      "trireme history KIND/NAME [-n NAMESPACE] [--revision N] [--diff]\n\n"
      "Lists what happened to an object in the last day, also when it was deleted. Run it on the control plane's "
      "machine.");
  flags.add("namespace", &options.ns, "namespace of the object").also("n");
  process::add_output_flag(flags, options.output);
  flags.add("revision", &options.revision, "print the object as it was at this revision");
  flags.add("diff", &options.diff, "print what each change changed; with --revision only that one");
  process::add_access_flags(flags, options.access, "as administrator");
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return recovery::print_history(data, arguments, options);
  });
}

}  // namespace trireme::cmd
