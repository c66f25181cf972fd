#include <fmt/format.h>

#include "backup/snapshots.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "config/last_start.h"
#include "operations/restore/restore.h"

namespace trireme::cmd {
namespace {

Status roll_back(const config::DataFolder& options, const std::vector<std::string>& arguments,
                 const recovery::KeyOptions& keys, bool dry_run) {
  if (!arguments.empty()) return Status::bad_request("unexpected argument \"" + arguments.front() + "\"");
  const auto snapshots = backup::list_snapshots(options.snapshot_folder(), backup::kBeforeUpgrade);
  if (snapshots.empty()) {
    return Status::not_found(
        fmt::format("there is no snapshot of an upgrade in {}: `trireme restore` lists the other snapshots",
                    options.snapshot_folder()));
  }
  const backup::SnapshotFile& newest = snapshots.front();
  TRY_ASSIGN(const operations::RestoreResult result, operations::roll_back({{options}, dry_run}, newest.path, keys));
  if (!result.state) return {};
  const backup::Restored& restored = *result.state;
  fmt::print("Returned to the state of {}, before the upgrade to {} ({} objects)\n", newest.info.created.to_string(),
             newest.info.program, restored.summary.entries);
  fmt::print("The newer state is in {}\n", restored.old_state);
  print_keys(restored, result);
  const std::string& version = newest.info.state_version;
  if (version.empty()) {
    fmt::print("Install the version that ran here before, and start that: it was older than {}\n", newest.info.program);
  } else {
    fmt::print("Install {} and start that: this program is {} (`trireme version --build`)\n", version,
               config::program_version());
  }
  return {};
}

}  // namespace

int rollback_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme rollback [--data-dir DIR]\n\n"
      "Returns to the state before the last upgrade of Trireme, which the upgraded version has saved at its first "
      "start, "
      "and tells which version belongs to it. The control plane must not run. What has changed since is kept aside.");
  bool dry_run = false;
  add_dry_run_flag(flags, dry_run);
  recovery::KeyOptions keys;
  recovery::add_key_flags(flags, keys);
  return run_data_command(flags, words, [&](const config::DataFolder& data, const auto& arguments) {
    return roll_back(data, arguments, keys, dry_run);
  });
}

}  // namespace trireme::cmd
