#include <fmt/format.h>
#include <sys/stat.h>

#include <filesystem>

#include "cmd/commands.h"
#include "cmd/help.h"
#include "config/folder_access.h"
#include "host/account.h"
#include "linux/file.h"
#include "linux/user_file.h"
#include "pki/user_kubeconfig.h"
#include "process/command_line.h"
#include "settings/resolve.h"

namespace trireme::cmd {
namespace {

Status save_user_kubeconfig(const std::string& file, std::string_view text, const std::string& admin_file) {
  std::error_code error;
  // An installation links root's kubeconfig to the server's own file, which must keep its content.
  if (std::filesystem::equivalent(file, admin_file, error)) return linux::replace_file(file, text);
  if (std::filesystem::is_regular_file(file, error) && ::chmod(file.c_str(), 0600) != 0)
    return linux::errno_status("chmod", file, errno);
  const auto write = [&] { return linux::overwrite_text_file(file, text); };
  // Under sudo a new file is the caller's, unless only root can create it.
  return !linux::exists(file) && host::Account::of_caller().with_file_rights(write).ok() ? Status() : write();
}

Status write_kubeconfig(const std::vector<std::string>& words) {
  pki::KubeconfigRequest request;
  std::string file;
  settings::Input input(
      settings::Role::kInspect,
      "trireme kubeconfig [USER] [flags]\n\nPrints a kubeconfig with a new client certificate, which cannot be "
      "revoked. USER has no rights until you bind a role to it. "
      "Without USER it is an administrator's, with all rights. Run it on a server.");
  FlagSet& flags = input.flags();
  flags.add("groups", &request.groups, "groups of the user");
  flags.add("server", &request.server,
            "host or URL by which the user reaches the API server (default: this machine's address)");
  flags.add("namespace", &request.ns, "the default namespace of the user's commands").also("n");
  flags.add("validity", &request.validity, "time until the certificate expires");
  flags.add("output-file", &file, "write this file, with mode 0600, instead of printing");
  const FlagSet shown = with_only_settings(flags, "config data-dir");
  if (process::print_help_if_asked(shown, words)) return {};
  TRY_ASSIGN(const auto arguments, input.read(words, 1));
  // An empty variable in a script must not make an administrator.
  if (arguments.empty() ? !request.groups.empty() : arguments.front().empty())
    return Status::bad_request("name the user");
  if (!arguments.empty()) request.user = arguments.front();
  TRY(config::check_folder_readable(input.folder().data_dir));
  const settings::Settings settings = settings::resolve_here(input).settings;
  if (settings.server) request.serving_certificate_file = settings.server->api.tls.certificate_file;
  TRY_ASSIGN(const std::string text, pki::user_kubeconfig(settings.machine, request, *real_clock()));
  if (!file.empty()) return save_user_kubeconfig(file, text, settings.machine.kubeconfig_file());
  fmt::print("{}", text);
  return {};
}

}  // namespace

int kubeconfig_command(const std::vector<std::string>& words) { return exit_code(write_kubeconfig(words)); }

}  // namespace trireme::cmd
