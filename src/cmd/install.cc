#include "setup/install.h"

#include <fmt/format.h>

#include <filesystem>

#include "cmd/command_table.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "cmd/help.h"
#include "host/host.h"
#include "join/bootstrap_token.h"
#include "join/cluster_info.h"
#include "join/discovery.h"
#include "process/command_line.h"
#include "settings/resolve.h"

namespace trireme::cmd {
namespace {

constexpr const char* kInstallUsage =
    "trireme install [server] [flags of trireme server]\n"
    "       trireme install join ADDRESS:PORT --token TOKEN --ca-hash HASH [flags]\n\n"
    "Names what this host lacks. If that is nothing, it adds the flags to /etc/trireme/config.yaml, writes a systemd "
    "unit for this program, and starts it. Run it again after an upgrade.";

/// What stays in the unit's environment file, after a check that lets no other characters through.
Result<std::string> join_arguments(const settings::Settings& settings, const std::vector<std::string>& arguments) {
  if (arguments.empty() && host::Host{settings.machine}.is_node()) return std::string();
  if (arguments.size() != 1 || settings.invitation.token.empty() || settings.invitation.ca_hashes.empty())
    return Status::bad_request(
        "install join needs the address, --token and --ca-hash that `trireme token create --print-join-command` "
        "prints");
  TRY(join::server_url(arguments.front()).status());
  if (arguments.front().find_first_of(" \"\\$\n") != std::string::npos)
    return Status::bad_request("the address is not HOST:PORT");
  TRY_ASSIGN(const join::BootstrapToken token, join::BootstrapToken::parse(settings.invitation.token));
  std::string text = fmt::format("{} --token {}", arguments.front(), token.text());
  for (const std::string& hash : settings.invitation.ca_hashes) {
    TRY_ASSIGN(const std::string normal, join::normal_ca_hash(hash));
    text += " --ca-hash " + normal;
  }
  return text;
}

/// The lines of a settings file for what `words` change. Returns the words that are no flags in `arguments`.
Result<std::string> changed_settings(FlagSet& flags, const std::vector<std::string>& words, bool is_node,
                                     std::vector<std::string>& arguments) {
  std::map<std::string, std::string> before;
  for (const FlagSet::Flag* flag : flags.visible()) before[flag->name] = process::yaml_value(*flag);
  TRY_ASSIGN(arguments, flags.parse(words));
  std::string lines;
  for (const FlagSet::Flag* flag : flags.visible()) {
    const std::string& name = flag->name;
    if (process::yaml_value(*flag) == before[name] || name == "dry-run" || name == "no-start") continue;
    if (name == "config")
      return Status::bad_request(fmt::format("flag --config: the service reads {}", config::kSettingsFile));
    if (is_node && (name == "token" || name == "ca-hash")) continue;
    // The service has another working directory.
    const bool is_path = flag->synopsis().ends_with("FILE") || flag->synopsis().ends_with("DIR");
    if (is_path && !flag->value().front().empty())
      TRY(flag->set(std::filesystem::absolute(flag->value().front()).string()));
    lines += fmt::format("{}: {}\n", name, process::yaml_value(*flag));
  }
  return lines;
}

Status run_install(std::vector<std::string> words) {
  setup::Installation installation;
  installation.is_node = !words.empty() && words.front() == "join";
  if (!words.empty() && (installation.is_node || words.front() == "server")) words.erase(words.begin());
  settings::Input input(installation.is_node ? settings::Role::kJoin : settings::Role::kServer, kInstallUsage,
                        std::string(config::kDefaultDataDir));
  FlagSet& flags = input.flags();
  bool no_start = false;
  flags.section("Installing");
  flags.add("no-start", &no_start, "enable the service, and do not start it");
  add_dry_run_flag(flags, installation.dry_run);
  // The service always reads the installation's file, and a node takes the domain from its cluster.
  FlagSet shown = without_flags(flags, installation.is_node ? "config cluster-domain" : "config");
  shown.set_common(
      fmt::format("node-name node-ip ingress no-start dry-run {}",
                  installation.is_node ? "token ca-hash standby" : "network disable apiserver-cert-extra-sans"));
  if (process::print_help_if_asked(shown, words)) return {};

  TRY(input.read({}).status());
  std::vector<std::string> arguments;
  TRY_ASSIGN(installation.more_settings, changed_settings(flags, words, installation.is_node, arguments));
  TRY(setup::check_role(input.folder(), installation.is_node));
  TRY_ASSIGN(installation.settings, settings::resolve_here(input).checked());
  if (installation.is_node) {
    TRY_ASSIGN(installation.join_arguments, join_arguments(installation.settings, arguments));
  } else if (!arguments.empty()) {
    return Status::bad_request("unexpected argument \"" + arguments.front() + "\"");
  }
  installation.starts = !no_start;
  installation.manuals = manual_files();
  return setup::install(installation);
}

}  // namespace

int install_command(const std::vector<std::string>& words) { return exit_code(run_install(words)); }

}  // namespace trireme::cmd
