#include <fmt/format.h>

#include <filesystem>

#include "api/yaml.h"
#include "base/text.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "process/command_line.h"
#include "process/table.h"
#include "setup/k3s_import.h"

namespace trireme::cmd {
namespace {

api::Value remarks_json(const std::vector<setup::Remark>& remarks) {
  process::Table table({"SUBJECT", "TEXT"});
  for (const setup::Remark& remark : remarks) table.add({remark.subject, remark.text});
  return table.items();
}

void print_remarks(std::string_view title, const std::vector<setup::Remark>& remarks) {
  if (!remarks.empty()) fmt::print("\n{}:\n", title);
  for (const setup::Remark& remark : remarks)
    fmt::print("{}", wrapped(fmt::format("  {}: {}", remark.subject, remark.text), 6));
}

Status run_import(const std::vector<std::string>& words) {
  setup::K3sImportOptions options{.data_dir = config::installed_data_dir(std::string(config::kDefaultDataDir))};
  std::string output;
  FlagSet flags(
      "trireme import k3s [flags]\n\nConverts k3s's config.yaml with its drop-ins and the flags of its unit, copies "
      "its registries.yaml and your manifests, and lists all that has no counterpart. It changes nothing of k3s, and "
      "copies neither objects nor volumes.");
  flags.add("k3s-config", &options.k3s_config, "k3s's settings");
  flags.add("k3s-data-dir", &options.k3s_data_dir, "k3s's data folder (default: as its settings say)");
  flags.add("k3s-unit-file", &options.k3s_unit, "k3s's systemd unit");
  flags.add("config", &options.config, "the settings file to write");
  flags.add("data-dir", &options.data_dir, "Trireme's data folder, which gets the manifests");
  flags.add("overwrite", &options.overwrite, "replace files of Trireme that have other content");
  add_dry_run_flag(flags, options.dry_run);
  process::add_output_flag(flags, output);
  if (process::print_help_if_asked(flags, words)) return {};
  TRY_ASSIGN(const auto arguments, flags.parse(words));
  if (arguments != std::vector<std::string>{"k3s"}) return Status::bad_request("import: name what to import: k3s");
  options.data_dir = std::filesystem::absolute(options.data_dir).string();
  TRY_ASSIGN(const setup::K3sImport done, setup::import_k3s(options));
  const setup::Translation& translation = done.translation;
  if (output == "json") {
    fmt::print("{}\n",
               api::to_json(api::Value::Map{{"read", api::Value::Array(done.read.begin(), done.read.end())},
                                            {"written", api::Value::Array(done.written.begin(), done.written.end())},
                                            {"settings", translation.settings},
                                            {"withoutCounterpart", remarks_json(translation.without_counterpart)},
                                            {"notes", remarks_json(translation.notes)}}));
    return {};
  }
  fmt::print("Read:\n  {}\n\n{}:\n  {}\n", join_texts(done.read, "\n  "), options.dry_run ? "Would write" : "Wrote",
             join_texts(done.written, "\n  "));
  fmt::print("\nSettings:\n  {}\n", join_texts(split(trimmed(api::to_yaml(translation.settings)), '\n'), "\n  "));
  print_remarks("Without a counterpart", translation.without_counterpart);
  print_remarks("Notes", translation.notes);
  if (!options.dry_run) fmt::print("\nNext: stop k3s and its pods (k3s-killall.sh), then run `trireme install`.\n");
  return {};
}

}  // namespace

int import_command(const std::vector<std::string>& words) { return exit_code(run_import(words)); }

}  // namespace trireme::cmd
