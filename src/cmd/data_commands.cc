#include "cmd/data_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "base/text.h"
#include "cmd/commands.h"
#include "config/folder_access.h"
#include "config/installed_folder.h"
#include "config/settings_file.h"
#include "host/programs.h"
#include "linux/file.h"
#include "process/command_line.h"

namespace trireme::cmd {

int run_data_command(FlagSet& flags, const std::vector<std::string>& words,
                     const std::function<Status(const config::DataFolder&, const std::vector<std::string>&)>& run,
                     std::span<const VerbHelp> verbs) {
  config::DataFolder options;
  options.data_dir = config::installed_data_dir();
  flags.add("data-dir", &options.data_dir, "folder of the control plane's state");
  // These commands never compact an etcd.
  const FlagSet shown = flags_by_verb(without_flags(flags, "etcd-compaction-interval"), verbs, words);
  if (process::print_help_if_asked(shown, words)) return 0;
  const auto arguments = flags.parse(words);
  Status status = arguments.status();
  if (status.ok()) status = config::check_folder_readable(options.data_dir);
  const auto data = config::DataFolder::at(options.data_dir);
  host::set_programs_on_path(host::uses_shipped_programs(data, ""), data);  // Some of these commands start etcd.
  if (status.ok()) status = run(data, *arguments);
  return exit_code(status);
}

void add_dry_run_flag(FlagSet& flags, bool& dry_run) {
  flags.add("dry-run", &dry_run, "check and print what would be done, and change nothing");
}

Result<offsite::Choice> parse_choice(const std::string& copy, const std::string& before) {
  auto time = api::Time::parse(before);
  if (time.ok() || before.empty()) return offsite::Choice{copy, std::move(time).value_or({})};
  return Status::bad_request(
      fmt::format("flag --before: \"{}\" is not a time (example: 2027-01-03T12:00:00Z)", before));
}

void print_settings(const config::DataFolder& data, const backup::Restored& restored, bool in_etcd) {
  const std::vector<std::string>& command = restored.summary.info.command;
  if (command.empty()) return;
  fmt::print("The control plane of the backup was started on {} by\n\n  {}\n\n", restored.summary.info.host,
             shell_command(command));
  if (std::ranges::count(command, fmt::format("--config={}", config::kSettingsFile)) > 0) {
    if (config::is_installed_folder(data)) {
      fmt::print("With the package, start it by `systemctl enable --now trireme`.\n");
    } else {
      fmt::print("This folder is not the service's: start its server by hand, with --data-dir {}\n", data.data_dir);
    }
  }
  const bool had_etcd =
      std::ranges::any_of(command, [](const std::string& word) { return word.starts_with("--etcd"); });
  if (had_etcd && !in_etcd) {
    fmt::print(
        "Leave out its --etcd flags: the state is in a file of this machine now. `trireme store migrate` moves it to "
        "an etcd.\n");
  }
  if (restored.files.empty()) return;
  fmt::print("Files that this names, as they were in the backup:\n");
  for (const auto& [original, copy] : restored.files) {
    auto present = linux::read_file(original);
    const bool differs = present.ok() && *present != linux::read_file(copy).value_or("");
    fmt::print("  {}  {}\n", copy,
               differs                   ? "differs from " + original + ": compare them before the start"
               : linux::exists(original) ? "(exists: " + original + ")"
                                         : "copy to " + original);
  }
}

void print_keys(const backup::Restored& restored, const operations::RestoreResult& result) {
  const recovery::CheckedKeys& keys = result.keys;
  if (result.keeps_rotated_keys)
    fmt::print(
        "A CA was rotated after this backup, so the server keeps its keys. To get the backup's, move the folder pki "
        "away, and restore again\n");
  const auto is_generation = [](const std::string& name) { return name.starts_with("generation-"); };
  if (const std::string& old = restored.old_state;
      !old.empty() && std::ranges::any_of(linux::list_dir(old + "/pki"), is_generation) &&
      linux::read_file(old + "/pki/sa.key").value_or("") != linux::read_file(old + "/../pki/sa.key").value_or(""))
    fmt::print(
        "Warning: this takes back a rotation of the service account key. Restart each node afterwards, so that its "
        "pods get valid tokens\n");
  if (const auto old_ca = linux::read_file(restored.old_state + "/pki/ca.crt");
      !restored.old_state.empty() && old_ca.ok() &&
      *old_ca != linux::read_file(restored.old_state + "/../pki/ca.crt").value_or(""))
    fmt::print(
        "Warning: the backup has another CA than the cluster that was here, whose nodes and kubeconfigs no longer "
        "work\n");
  if (keys.dropped > 0) fmt::print("{} objects that no key decrypts were left out\n", keys.dropped);
  const std::string& old_place = restored.summary.info.encryption_config;
  if (keys.in_backup) {
    fmt::print("This backup of an earlier release holds its encryption key, as {}: protect it as you do the key\n",
               keys.config);
  } else if (!keys.config.empty()) {
    fmt::print("The encrypted objects can be read: start the control plane with --encryption-provider-config={}\n",
               keys.config);
  } else if (!old_place.empty() && !linux::exists(old_place)) {
    fmt::print("The control plane was started with {}, which is not in the backup\n", old_place);
  }
}

void print_volumes(const std::vector<backup::SavedVolume>& volumes) {
  if (volumes.empty()) fmt::print("There are no local volumes\n");
  for (const backup::SavedVolume& volume : volumes) {
    fmt::print("Volume {}: {}\n", volume.name,
               volume.has_changed ? "changed while it was read, so its files may be from different moments"
                                  : "as of one moment");
  }
}

std::string shell_command(const std::vector<std::string>& words) {
  std::string line;
  for (const std::string& word : words) {
    if (!line.empty()) line += ' ';
    constexpr std::string_view kPlain = "_-./:,=@%+";
    const bool plain = !word.empty() && std::ranges::all_of(word, [&](char c) {
      return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || kPlain.find(c) != kPlain.npos;
    });
    if (plain) {
      line += word;
      continue;
    }
    line += '\'';
    for (const char c : word) line += c == '\'' ? std::string("'\\''") : std::string(1, c);
    line += '\'';
  }
  return line;
}

}  // namespace trireme::cmd
