#include "takeover/takeover.h"

#include <unistd.h>

#include <filesystem>

#include "base/log.h"
#include "cmd/command_table.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "cmd/help.h"
#include "cmd/k3s_flags.h"
#include "config/folder_access.h"
#include "diagnosis/host_needs.h"
#include "host/programs.h"
#include "linux/process.h"
#include "operations/install/install.h"
#include "operations/migrate/migrate.h"
#include "operations/reset/reset.h"
#include "process/command_line.h"
#include "process/table.h"
#include "takeover/record.h"

namespace trireme::cmd {
namespace {

constexpr VerbHelp kTakeoverVerbs[] = {
    {"k3s",
     "trireme takeover k3s [flags]\n\nExperimental: back up first. It is untested "
     "with a real k3s. Replaces this machine's k3s.",
     "accept accept-differences accept-losses timeout first-server set output snapshot token-file k3s-config "
     "k3s-data-dir k3s-unit-file"},
    {"kubeadm",
     "trireme takeover kubeadm [flags]\n\nExperimental: back up first. Replaces "
     "this machine's kubeadm installation.",
     "accept accept-differences accept-losses timeout first-server set output"},
    {"undo", "trireme takeover undo [flags]\n\nReturns this machine to the former installation.",
     "accept accept-losses output"},
    {"finish",
     "trireme takeover finish [flags]\n\nRemoves the former installation. The takeover cannot be undone afterwards.",
     "accept accept-losses output"},
};

FlagSet takeover_flags(takeover::Options& options, std::string& output) {
  FlagSet flags(
      "trireme takeover [k3s|kubeadm] [flags]\n       trireme takeover undo [flags]\n       trireme takeover finish "
      "[flags]\n\n"
      "Experimental: back up first. It is untested with a real k3s. Puts "
      "Trireme in the place of this machine's k3s or kubeadm, with the cluster's objects, keys, volumes and images. It "
      "rehearses first, and lists the changes and losses that it finds. Run it on one server, then on the other "
      "machines. `undo` returns, and `finish` removes the former installation.");
  add_dry_run_flag(flags, options.dry_run);
  flags.add("accept-losses", &options.accepts_losses, "continue although something is listed as lost");
  flags.add_unsplit("accept", &options.accepted,
                    "NAME: continue despite the loss, obstacle or difference of this name; may be repeated");
  flags.add("accept-differences", &options.accepts_differences,
            "end the takeover although workloads do not work as before");
  flags.add("timeout", &options.timeout, "how long the workloads may take to work as before");
  flags.add("first-server", &options.first_server, "on a further server: the address of the one that switches first");
  flags.add_unsplit("set", &options.settings,
                    "NAME=VALUE: a setting of Trireme, in place of the converted one; may be repeated");
  flags.add("data-dir", &options.target.data_dir, "Trireme's data folder");
  process::add_output_flag(flags, output);
  flags.add("snapshot", &options.places.snapshot, "take the objects from this snapshot of k3s's etcd");
  flags.add("token-file", &options.places.token_file, "k3s's server/token, for a snapshot on a machine without k3s");
  add_k3s_flags(flags, options.places.k3s);
  return flags;
}

operations::Runner as_step(const config::DataFolder& data) { return {.host = {data}, .is_nested = true}; }

takeover::OtherOperations other_operations() {
  takeover::OtherOperations others;
  others.what_host_lacks = [](const settings::Settings& settings) {
    return diagnosis::what_host_lacks(settings, diagnosis::HostUse::kTakeover);
  };
  others.install = [](const settings::Settings& settings, bool is_node) {
    return operations::install(as_step(settings.machine), {.program = linux::executable_of(::getpid()).value_or(""),
                                                           .is_node = is_node,
                                                           .service = operations::Installation::Service::kUntouched,
                                                           .manuals = manual_files()});
  };
  others.move_to_own_etcd = [](const config::DataFolder& data) -> Result<std::string> {
    TRY_ASSIGN(const operations::Moved moved, operations::migrate_to_etcd(as_step(data), {}));
    return moved.old_store;
  };
  others.reset = [](const settings::Settings& settings) {
    return operations::reset(as_step(settings.machine), settings, /*keep_data=*/true);
  };
  return others;
}

Result<std::string> parse_takeover(const std::vector<std::string>& words, takeover::Options& options) {
  options = {.target = {.data_dir = config::installed_data_dir(std::string(config::kDefaultDataDir))},
             .arguments = words,
             .others = other_operations()};
  std::string output;
  TRY_ASSIGN(const auto arguments, takeover_flags(options, output).parse(words));
  const std::string verb = arguments.empty() ? "" : arguments.front();
  if (arguments.size() > 1 ||
      (!verb.empty() && verb != "k3s" && verb != "kubeadm" && verb != "undo" && verb != "finish"))
    return Status::bad_request("takeover: expected k3s, kubeadm, undo or finish");
  options.distribution = verb;
  options.prints_json = output == "json";
  options.target.data_dir = config::DataFolder::at(options.target.data_dir).data_dir;
  const config::DataFolder data{options.target.data_dir};
  host::set_programs_on_path(host::uses_shipped_programs(data, ""), data);
  return verb;
}

Status run_takeover(const std::vector<std::string>& words) {
  takeover::Options options{.target = {.data_dir = std::string(config::kDefaultDataDir)}};
  std::string output;
  if (process::print_help_if_asked(flags_by_verb(takeover_flags(options, output), kTakeoverVerbs, words), words))
    return {};
  TRY_ASSIGN(const std::string verb, parse_takeover(words, options));
  TRY(config::check_folder_readable(options.target.data_dir));
  log::set_level(log::Level::kError);  // The rehearsal runs an API server.
  if (verb == "undo") return takeover::undo(options);
  if (verb == "finish") return takeover::finish(options);
  // Once the former installation is being stopped, the first command's flags hold, except those about the result.
  if (const auto record = takeover::read_record({options.target.data_dir});
      record.ok() && record->phase > takeover::Phase::kPreparing && !options.dry_run) {
    const takeover::Options given = options;
    TRY(parse_takeover(record->arguments, options).status());
    options.accepted.insert(options.accepted.end(), given.accepted.begin(), given.accepted.end());
    options.accepts_differences |= given.accepts_differences;
    options.timeout = given.timeout;
  }
  return takeover::take_over(options);
}

}  // namespace

int takeover_command(const std::vector<std::string>& words) { return exit_code(run_takeover(words)); }

}  // namespace trireme::cmd
