#include "config/folder_marker.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/value.h"
#include "base/text.h"
#include "config/last_start.h"
#include "linux/file.h"

namespace trireme::config {
namespace {

/// What users put into a data folder before its first start, and what a start that failed early has left there.
constexpr std::string_view kOwnEntries[] = {"cni",       "containerd",  "etcd",       "images",    "kubelet",
                                            "lock",      "logs",        "lost+found", "manifests", "pki",
                                            "snapshots", "static-pods", "store",      "volumes"};

std::string marker_file(const std::string& folder) { return fmt::format("{}/{}", folder, kFolderMarker); }

bool has_only_own_names(const std::vector<std::string>& entries) {
  return std::ranges::all_of(entries,
                             [](const std::string& name) { return std::ranges::count(kOwnEntries, name) > 0; });
}

bool has_json_member(const std::string& file, std::string_view member) {
  return api::parse_value(linux::read_file(file).value_or("")).value_or({}).find(member) != nullptr;
}

bool was_used_by_earlier_release(const std::string& folder) {
  const auto start = read_last_start(folder + "/last-start.json");
  if (start.ok() && start->program.contains("+trireme")) return true;
  if (has_json_member(folder + "/membership.json", "clusterCIDR")) return true;
  if (has_json_member(folder + "/control-plane.json", "etcdServers")) return true;
  if (linux::exists(folder + "/store/state.db.lock") || linux::exists(folder + "/cni/nat_tables.before")) return true;
  // A first start that failed, or a reset that was interrupted, leaves little but the lock with a process id.
  const std::string holder = linux::read_file(folder + "/lock").value_or("");
  return !holder.empty() && std::ranges::all_of(holder, is_digit) && has_only_own_names(linux::list_dir(folder));
}

}  // namespace

Status claim_data_folder(const std::string& folder) {
  TRY(linux::make_dirs(folder, 0700));
  if (linux::exists(marker_file(folder))) return {};
  std::vector<std::string> entries = linux::list_dir(folder);
  // An interrupted claim leaves its temporary file.
  std::erase_if(entries, [](const std::string& name) { return name.starts_with(std::string(kFolderMarker) + "."); });
  const bool is_kubeadms = std::ranges::count(entries, "pki") > 0 && std::ranges::count(entries, "manifests") > 0;
  if ((has_only_own_names(entries) && !is_kubeadms) || was_used_by_earlier_release(folder)) entries.clear();
  api::Value marker = api::Value::object();
  marker["foreignEntries"] = api::Value::Array(entries.begin(), entries.end());
  return linux::replace_file(marker_file(folder), api::to_json(marker) + "\n");
}

Result<std::vector<std::string>> foreign_entries(const std::string& folder) {
  std::vector<std::string> names;
  const api::Value marker = api::parse_value(linux::read_file(marker_file(folder)).value_or("")).value_or({});
  if (const api::Value* entries = marker.find("foreignEntries"); entries != nullptr && entries->is_array()) {
    for (const api::Value& each : entries->as_array()) names.emplace_back(each.string_or_empty());
    return names;
  }
  if (was_used_by_earlier_release(folder)) return names;
  return Status::bad_request(
      fmt::format("{} does not look like a data folder of trireme, which has a file {}; nothing was removed", folder,
                  kFolderMarker));
}

}  // namespace trireme::config
