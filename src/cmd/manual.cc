#include <fmt/format.h>

#include <filesystem>

#include "base/text.h"
#include "base/version.h"
#include "cmd/command_table.h"
#include "cmd/commands.h"
#include "linux/file.h"
#include "process/command_line.h"

namespace trireme::cmd {
namespace {

/// Each line as text, whatever it begins with.
std::string roff(std::string_view text) {
  std::string out;
  for (const std::string_view line : split(text, '\n'))
    out += "\\&" + replace_all(replace_all(std::string(line), "\\", "\\e"), "-", "\\-") + "\n";
  return out;
}

/// A usage text has the command's forms, a blank line, and what it does.
std::pair<std::string, std::string> forms_and_description(const FlagSet& flags) {
  const std::string& usage = flags.usage();
  const size_t blank = usage.find("\n\n");
  return {replace_all(usage.substr(0, blank), "\n       ", "\n"),
          blank == std::string::npos ? "" : usage.substr(blank + 2)};
}

std::string man_head(const std::string& name, std::string_view summary) {
  return fmt::format(".TH {} 8 \"\" \"Trireme {}\" \"System administration\"\n.SH NAME\n{} \\- {}\n", name, kRelease,
                     name, summary);
}

std::string man_page(const Command& command) {
  const FlagSet flags = process::flags_of_command(command.run);
  const auto [forms, description] = forms_and_description(flags);
  std::string page = man_head(fmt::format("trireme-{}", command.name), command.summary) + ".SH SYNOPSIS\n.nf\n" +
                     roff(forms) + ".fi\n";
  if (!description.empty()) page += ".SH DESCRIPTION\n";
  for (const std::string_view paragraph : split_list(description, '\n')) page += ".PP\n" + roff(paragraph);
  page += ".SH EXAMPLE\n.nf\n" + roff(command.example) + ".fi\n";
  if (!flags.visible().empty()) page += ".SH OPTIONS\n";
  std::string section;
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (flag->section != section) page += ".SS " + (section = flag->section) + "\n";
    page += ".TP\n.B\n" + roff(flag->synopsis()) +
            roff(flag->help + (flag->default_text.empty() ? "" : " (default " + flag->default_text + ")"));
  }
  return page + ".SH SEE ALSO\n.BR trireme (8)\n";
}

std::string main_man_page() {
  std::string page = man_head("trireme", "Kubernetes in one program") +
                     ".SH SYNOPSIS\n.B trireme\n.I COMMAND\n[flags]\n.SH COMMANDS\n";
  std::string_view group;
  for (const Command& command : commands()) {
    if (command.group != group) page += fmt::format(".SS {}\n", group = command.group);
    page += fmt::format(".TP\n.BR trireme\\-{} (8)\n{}", command.name, roff(command.summary));
  }
  page += ".SH FILES\n";
  for (const auto& [path, meaning] :
       {std::pair("/etc/trireme/config.yaml", "The settings of this machine: flags by their names, without dashes."),
        {"/etc/default/trireme-node", "The address, token and hash with which trireme-node.service joins a cluster."},
        {"/var/lib/trireme", "State, certificates, images and volumes."},
        {"/var/lib/trireme/admin.kubeconfig", "The administrator's credentials."},
        {"/var/lib/trireme/manifests", "Objects that the server applies."},
        {"/var/lib/trireme/static-pods", "Pods that this node runs by itself."},
        {"/var/lib/trireme/images", "Image archives that the node imports."},
        {"/var/lib/trireme/snapshots", "Backups that the server makes by itself."},
        {"/var/lib/trireme/containerd", "The socket, log and registry settings of containerd."}}) {
    page += ".TP\n.I\n" + roff(path) + roff(meaning);
  }
  return page + ".SH SEE ALSO\n.BR kubectl (1),\n.BR containerd (8)\n";
}

std::string reference_of(const Command& command) {
  constexpr size_t kMostListedFlags = 15;
  const FlagSet flags = process::flags_of_command(command.run);
  const auto [forms, description] = forms_and_description(flags);
  std::string summary(command.summary);
  summary.front() = static_cast<char>(std::toupper(summary.front()));
  std::string text = fmt::format("\n### {}\n\n{}{}.\n\n```\n{}\n```\n\n", command.name, summary,
                                 command.page.empty() ? "" : fmt::format(" ([more]({}))", command.page), forms);
  for (const std::string_view paragraph : split_list(description, '\n')) text += fmt::format("{}\n\n", paragraph);
  if (flags.visible().size() > kMostListedFlags) {
    text += fmt::format("`trireme {} --help=all` lists its flags.\n\n", command.name);
  } else if (!flags.visible().empty()) {
    for (const FlagSet::Flag* flag : flags.visible())
      text += fmt::format("- `{}`: {}\n", flag->synopsis(), replace_all(flag->help, "\n", "\n  - "));
    text += '\n';
  }
  return text + fmt::format("```sh\n{}\n```\n", command.example);
}

}  // namespace

std::string command_reference() {
  std::string text =
      "# Command reference\n\nCommands that work on a data folder use `/var/lib/trireme`, the `data-dir` of "
      "`/etc/trireme/config.yaml`, or `--data-dir`.\n"
      "Without root they use `~/.local/share/trireme`, unless only the machine's folder exists.\n"
      "A link to the program with a component's name runs that component; `kube-controller-manager`, `kube-scheduler`, "
      "`kube-proxy`\n"
      "and `flanneld` are such names too. `trireme manual` prints this page.\n";
  std::string_view group;
  for (const Command& command : commands()) {
    if (command.group != group) text += fmt::format("\n## {}\n", group = command.group);
    text += reference_of(command);
  }
  return text;
}

std::vector<std::pair<std::string, std::string>> manual_files() {
  std::vector<std::pair<std::string, std::string>> files = {
      {"man/man8/trireme.8", main_man_page()},
      {"bash-completion/completions/trireme", completion_script("bash")},
      {"zsh/site-functions/_trireme", completion_script("zsh")},
      {"fish/vendor_completions.d/trireme.fish", completion_script("fish")}};
  for (const Command& command : commands())
    files.emplace_back(fmt::format("man/man8/trireme-{}.8", command.name), man_page(command));
  return files;
}

int manual(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme manual [DIR]\n\nWrites man pages and completion scripts below DIR. Without DIR it prints the command "
      "reference as Markdown.");
  if (process::print_help_if_asked(flags, words)) return 0;
  return exit_code([&]() -> Status {
    TRY_ASSIGN(const auto arguments, parse_arguments(flags, words, 1));
    if (arguments.empty()) fmt::print("{}", command_reference());
    if (arguments.empty()) return {};
    for (const auto& [name, text] : manual_files()) {
      const std::filesystem::path path = std::filesystem::absolute(arguments.front()) / name;
      TRY(linux::make_dirs(path.parent_path()));
      TRY(linux::write_file(path, text, 0644));
    }
    return {};
  }());
}

int options_command(const std::vector<std::string>& words) {
  std::string format = "markdown";
  FlagSet flags("trireme options COMMAND [--format markdown|yaml]");
  flags.add_choice("format", &format, {"markdown", "yaml"}, "a table, or a settings file");
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = flags.parse(words);
  const Command* command = arguments.ok() && arguments->size() == 1 ? find_command(arguments->front()) : nullptr;
  if (command != nullptr) return command->run({"--help=" + format});
  fmt::print(stderr, "{}", flags.help());
  return 2;
}

}  // namespace trireme::cmd
