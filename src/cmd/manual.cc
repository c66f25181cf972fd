#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "base/text.h"
#include "base/version.h"
#include "cmd/command_table.h"
#include "cmd/commands.h"
#include "cmd/help.h"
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

/// The verbs that have a flag which the command alone lacks, such as `server list`.
std::vector<std::string_view> verbs_with_other_flags(const Command& command, const FlagSet& flags) {
  std::vector<std::string_view> verbs = split_list(command.verbs, ' ');
  const std::vector<const FlagSet::Flag*> listed = flags.visible();
  std::erase_if(verbs, [&](std::string_view verb) {
    const FlagSet of_verb = process::flags_of_command(command.run, verb);
    return std::ranges::all_of(of_verb.visible(), [&](const FlagSet::Flag* flag) {
      return std::ranges::count(listed, flag->name, &FlagSet::Flag::name) > 0;
    });
  });
  return verbs;
}

std::string man_options(const std::string& title, const FlagSet& flags) {
  std::string text = flags.visible().empty() ? "" : ".SH " + title + "\n";
  std::string section;
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (flag->section != section) text += ".SS " + (section = flag->section) + "\n";
    text += ".TP\n.B\n" + roff(flag->synopsis()) +
            roff(flag->help + (flag->default_text.empty() ? "" : " (default " + flag->default_text + ")"));
  }
  return text;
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
  page += man_options("OPTIONS", flags);
  for (const std::string_view verb : verbs_with_other_flags(command, flags))
    page += man_options(fmt::format("OPTIONS OF {}", verb), process::flags_of_command(command.run, verb));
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

/// The reference leaves a longer list of flags to the help.
constexpr size_t kMaxListedFlags = 26;

/// Lines of `flag_item` that the reference prints once, at its top.
using SharedFlags = std::set<std::string>;

std::string flag_item(const FlagSet::Flag& flag) {
  return fmt::format("- `{}`: {}\n", flag.synopsis(), replace_all(flag.help, "\n", "\n  - "));
}

/// The flags that several commands describe in the same words. The introduction describes --data-dir, and the default
/// of --kubeconfig depends on the command.
SharedFlags shared_flags() {
  constexpr int kMinCommands = 3;
  std::map<std::string, int> uses;
  SharedFlags shared;
  for (const Command& command : commands()) {
    const FlagSet flags = process::flags_of_command(command.run);
    if (flags.visible().size() > kMaxListedFlags) continue;
    for (const FlagSet::Flag* flag : flags.visible()) {
      if (!is_listed(flag->name, "data-dir kubeconfig") && ++uses[flag_item(*flag)] == kMinCommands)
        shared.insert(flag_item(*flag));
    }
  }
  return shared;
}

/// `invocation` is "cluster" or "server list"; `title` heads the flags that have no heading.
std::string flag_list(std::string_view invocation, const std::string& title, const FlagSet& flags,
                      const SharedFlags& shared) {
  const std::vector<const FlagSet::Flag*> all = flags.visible();
  if (all.size() > kMaxListedFlags) return fmt::format("\n`trireme {} --help=all` lists its flags.\n", invocation);
  std::string text;
  for (size_t next = 0; next < all.size();) {
    const std::string& section = all[next]->section;
    std::vector<std::string> names;
    std::string items;
    for (; next < all.size() && all[next]->section == section; ++next) {
      const FlagSet::Flag& flag = *all[next];
      if (flag.name == "data-dir" || shared.contains(flag_item(flag))) {
        names.push_back(fmt::format(" `--{}`", flag.name));
      } else {
        items += flag_item(flag);
      }
    }
    if (!names.empty() && !items.empty()) names.emplace_back(" and");
    text += fmt::format("\n{}:{}\n{}", section.empty() ? title : section, join_texts(names, ","), items);
  }
  return text;
}

std::string reference_of(const Command& command, const SharedFlags& shared) {
  const FlagSet flags = process::flags_of_command(command.run);
  const auto [forms, description] = forms_and_description(flags);
  std::string summary(command.summary);
  summary.front() = static_cast<char>(std::toupper(summary.front()));
  std::string text = fmt::format("\n### {}\n\n{}{}.\n\n```\n{}\n```\n", command.name, summary,
                                 command.page.empty() ? "" : fmt::format(" ([more]({}))", command.page), forms);
  for (const std::string_view paragraph : split_list(description, '\n')) text += fmt::format("\n{}\n", paragraph);
  text += flag_list(command.name, "Flags", flags, shared);
  for (const std::string_view verb : verbs_with_other_flags(command, flags)) {
    text += flag_list(fmt::format("{} {}", command.name, verb), fmt::format("Flags of {}", verb),
                      process::flags_of_command(command.run, verb), shared);
  }
  if (command.example == fmt::format("trireme {}", command.name)) return text;
  if (!command.example.contains('\n')) return text + fmt::format("\nExample: `{}`\n", command.example);
  return text + fmt::format("\n```sh\n{}\n```\n", command.example);
}

}  // namespace

std::string command_reference() {
  std::string text =
      "# Command reference\n\nCommands that work on a data folder use `/var/lib/trireme`, the `data-dir` of "
      "`/etc/trireme/config.yaml`, or `--data-dir`.\n"
      "Without root they use `~/.local/share/trireme`, unless only the machine's folder exists.\n"
      "A link to the program with a component's name runs that component; `kube-controller-manager`, `kube-scheduler`, "
      "`kube-proxy`\n"
      "and `flanneld` are such names too. `trireme manual` prints this page.\n\n"
      "## Shared flags\n\nThe commands below list these flags by name only. The flags of `server`, `up`, `join` and "
      "`install` are the [settings](configuration.md).\n\n";
  const SharedFlags shared = shared_flags();
  text += join_texts(shared, "");
  std::string_view group;
  for (const Command& command : commands()) {
    if (command.group != group) text += fmt::format("\n## {}\n", group = command.group);
    text += reference_of(command, shared);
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
