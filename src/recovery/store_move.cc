#include "recovery/store_move.h"

#include <utility>

#include "base/log.h"
#include "config/data_folder.h"
#include "config/last_start.h"
#include "controlplane/etcd_member.h"
#include "join/control_plane.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "recovery/cluster_state.h"

namespace trireme::recovery {
namespace {

// This file and that of a committed move have the form of last-start.json, whose place the latter takes.
std::string begun_file(const config::DataFolder& data) { return data.data_dir + "/move-begun.json"; }

/// Returns the new path, "DATA-DIR/NAME-20261225T181500Z".
Result<std::string> set_aside(const config::DataFolder& data, const std::string& folder, std::string_view name) {
  const std::string aside = data.stamped_folder(name, real_clock()->now());
  TRY(linux::move_folder(folder, aside));
  return aside;
}

Result<std::string> set_own_etcd_aside(const config::DataFolder& data, std::string_view name) {
  if (!linux::exists(data.etcd_folder() + "/data")) return std::string();
  controlplane::EtcdMember::end_leftover(data.etcd_folder());
  return set_aside(data, data.etcd_folder(), name);
}

/// A server that has joined others would connect to their etcd again.
Status forget_joined_etcd(const config::DataFolder& data) {
  TRY(linux::remove_tree(data.etcd_roster_file()));
  if (!linux::exists(data.control_plane_file())) return {};
  TRY_ASSIGN(const std::string json, linux::read_file(data.control_plane_file()));
  TRY_ASSIGN(join::Handover settings, join::read_settings(json));
  settings.etcd_servers.clear();
  return linux::replace_file(data.control_plane_file(), join::handover_json(settings) + "\n");
}

Result<std::string> replace_etcd_by_file(const config::DataFolder& data) {
  if (linux::exists(unfinished_store_folder(data))) {
    if (!linux::is_mount_point(data.store_folder())) TRY(linux::remove_tree(data.store_folder()));
    TRY(linux::move_folder(unfinished_store_folder(data), data.store_folder()));
  }
  TRY(forget_joined_etcd(data));
  return set_own_etcd_aside(data, "etcd-before-migration");
}

/// So that no control plane starts on the old store by mistake.
Result<std::string> retire_file(const config::DataFolder& data) {
  return !linux::list_dir(data.store_folder()).empty() ? set_aside(data, data.store_folder(), "store-before-etcd")
                                                       : std::string();
}

Status discard_uncommitted_etcd(const config::DataFolder& data) {
  const auto start = config::read_last_start(data.last_start_file());
  if (!linux::exists(data.database_file()) || !start.ok() || !start->etcd.empty()) return {};
  TRY_ASSIGN(const std::string aside, set_own_etcd_aside(data, "etcd-of-unfinished-move"));
  if (aside.empty()) return {};
  log::warning("A move between the stores did not finish; the state is in the embedded store", {{"unused", aside}});
  return {};
}

}  // namespace

std::string unfinished_store_folder(const config::DataFolder& data) { return data.store_folder() + ".unfinished"; }

Status begin_move(const config::DataFolder& data, const std::vector<std::string>& etcd) {
  return config::write_last_start(begun_file(data), {.etcd = etcd});
}

bool is_target_of_unfinished_move(const config::DataFolder& data, const std::vector<std::string>& etcd) {
  return config::read_last_start(begun_file(data)).value_or({}).etcd == etcd;
}

Status commit_move(const config::DataFolder& data, std::vector<std::string> etcd) {
  config::LastStart start = config::read_last_start(data.last_start_file()).value_or({});
  start.etcd = std::move(etcd);
  return config::write_last_start(data.committed_move_file(), start);
}

Result<std::string> settle_move(const config::DataFolder& data) {
  const auto committed = config::read_last_start(data.committed_move_file());
  if (committed.status().is(Reason::kNotFound)) {
    TRY(discard_uncommitted_etcd(data));
    return std::string();
  }
  TRY(committed.status());
  TRY_ASSIGN(std::string old_store, committed->etcd.empty() ? replace_etcd_by_file(data) : retire_file(data));
  TRY(linux::remove_tree(begun_file(data)));
  TRY(linux::move_durably(data.committed_move_file(), data.last_start_file()));
  return old_store;
}

}  // namespace trireme::recovery
