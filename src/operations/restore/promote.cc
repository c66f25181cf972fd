#include "operations/restore/promote.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>

#include "backup/changes.h"
#include "base/word_list.h"
#include "config/cluster_record.h"
#include "config/installed_folder.h"
#include "join/control_plane.h"
#include "join/discovery.h"
#include "linux/file.h"
#include "operations/link_step.h"
#include "operations/restore/server_settings.h"
#include "recovery/standby.h"
#include "settings/input.h"

namespace trireme::operations {
namespace {

/// Returns when the server confirmed the standby's copy last.
Result<WallTime> check_promotion(const config::DataFolder& data, const std::string& server, bool force) {
  struct stat info = {};
  if (::stat(recovery::standby_copy(data).c_str(), &info) != 0) {
    return Status::not_found(
        fmt::format("{} has no copy of the cluster's state: this node was not started with --standby", data.data_dir));
  }
  TRY_ASSIGN(const std::string changes, recovery::standby_changes(data));
  if (struct stat newer = {}; ::stat(changes.c_str(), &newer) == 0) info = newer;
  TRY_ASSIGN(const std::string authority, linux::read_file(data.standby_folder() + "/pki/ca.crt"));
  if (!force && join::is_api_server(server, authority)) {
    return Status(Reason::kConflict,
                  fmt::format("the server {} still answers, and two servers would split the cluster: stop it first "
                              "(--force promotes in any case)",
                              server));
  }
  return WallTime(Seconds(info.st_mtime));
}

/// The standby has its own settings of a node.
bool is_setting_of_server(const std::string& name) {
  settings::Input of_node(settings::Role::kJoin, "");
  return !is_among("advertise-address bind-address join no-node", name) &&
         std::ranges::count(of_node.flags().visible(), name, &FlagSet::Flag::name) == 0;
}

}  // namespace

Result<Promoted> promote(const Runner& runner, const join::Membership& membership, bool force,
                         const recovery::KeyOptions& keys) {
  const config::DataFolder& data = runner.host.data;
  TRY_ASSIGN(const WallTime current_until, check_promotion(data, membership.server, force));
  const auto become_server = [&]() -> Status {
    TRY(config::record_node_name(data.data_dir, membership.node_name));
    TRY(linux::replace_file(data.control_plane_file(), join::handover_json({.facts = membership.facts}) + "\n"));
    // Until the membership is moved away, an interrupted promotion can be repeated.
    return linux::move_durably(data.membership_file(), data.standby_folder() + "/former-membership.json");
  };
  Plan more{.command = "trireme promote",
            .summary = fmt::format("Would make node {} the server; writes after {} would be lost\n",
                                   membership.node_name, api::Time(current_until).to_string()),
            .steps = {{"make this node the server", become_server}}};
  if (config::is_installed_folder(data)) add_kubeconfig_step(runner.host, more.steps);
  TRY_ASSIGN(const std::string settings,
             missing_server_settings(runner.host, recovery::standby_copy(data), is_setting_of_server));
  if (!settings.empty()) {
    more.summary += fmt::format("Would add to {}:\n{}", config::kSettingsFile, settings);
    more.steps.insert(more.steps.begin(),
                      {"add the server's settings", [&] { return add_settings(runner.host, settings); }});
  }
  TRY_ASSIGN(const std::string changes, recovery::standby_changes(data));
  const std::string merged = data.standby_folder() + "/merged.backup";
  const bool has_changes = linux::exists(changes);
  TRY(linux::remove_tree(merged));
  if (has_changes) TRY(backup::merge_changes(recovery::standby_copy(data), changes, merged));
  auto restored = restore(runner, {.file = has_changes ? merged : recovery::standby_copy(data),
                                   .keys = keys,
                                   .looks_for_original = false,
                                   .takes_later_release = true,
                                   .more = more});
  TRY(linux::remove_tree(merged));
  TRY(restored.status());
  // The copy stays until the restored state was read back.
  if (!runner.dry_run) TRY(linux::remove_tree(data.standby_folder()));
  return Promoted{*std::move(restored), current_until, settings};
}

}  // namespace trireme::operations
