#include "operations/restore/promote.h"

#include <fmt/format.h>

#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "join/membership.h"
#include "linux/file.h"

namespace trireme::cmd {
namespace {

Status promote_standby(const config::DataFolder& data, const std::vector<std::string>& arguments, bool force,
                       const recovery::KeyOptions& keys, bool dry_run) {
  if (!arguments.empty()) return Status::bad_request("unexpected argument \"" + arguments.front() + "\"");
  const auto membership = join::read_membership(data.membership_file());
  if (membership.status().is(Reason::kNotFound)) {
    if (linux::exists(data.database_file()) && linux::exists(data.standby_folder())) {
      fmt::print("This machine has been promoted; an interrupted run left only the standby's copy to delete.\n");
      return dry_run ? Status() : linux::remove_tree(data.standby_folder());
    }
    const char* why = linux::exists(data.database_file()) ? ": it is a server's already" : "";
    return Status::not_found(fmt::format("{} is not the folder of a standby{}", data.data_dir, why));
  }
  TRY(membership.status());
  TRY_ASSIGN(const operations::Promoted promoted, operations::promote({{data}, dry_run}, *membership, force, keys));
  const auto& restored = promoted.restore.state;
  if (!restored) return {};
  fmt::print("This machine has the cluster's {} objects as of {}; later writes are lost.\n", restored->summary.entries,
             api::Time(promoted.current_until).to_string());
  print_settings(data, *restored, /*in_etcd=*/false);
  if (!promoted.added_settings.empty())
    fmt::print("These settings of the server were added to {}:\n{}", config::kSettingsFile, promoted.added_settings);
  print_keys(*restored, promoted.restore);
  fmt::print(
      "Start the server here with the same settings, as node {}: `trireme server`, or with the package\n\n"
      "  systemctl disable trireme-node && systemctl enable --now trireme\n",
      membership->node_name);
  return {};
}

}  // namespace

int promote_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme promote [--data-dir DIR] [--force]\n\n"
      "Makes a standby (`trireme join --standby`) the cluster's server, after the server was lost. Stop the node "
      "first; its "
      "containers keep running. Writes since the standby's last copy are lost.");
  bool force = false;
  flags.add("force", &force, "promote although the server still answers");
  bool dry_run = false;
  add_dry_run_flag(flags, dry_run);
  recovery::KeyOptions keys;
  recovery::add_key_flags(flags, keys);
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return promote_standby(data, arguments, force, keys, dry_run);
  });
}

}  // namespace trireme::cmd
