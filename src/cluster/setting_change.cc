#include "cluster/setting_change.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/word_list.h"
#include "cluster/json_lists.h"
#include "cluster/node_command.h"
#include "settings/resolve.h"

namespace trireme::cluster {
namespace {

/// A change would strand the stored objects or the pods' addresses.
constexpr std::string_view kFixedSettings =
    "cluster-cidr service-cluster-ip-range etcd etcd-servers etcd-servers-overrides etcd-prefix";
constexpr size_t kMaxSpecBytes = 4 << 20;

/// Empty without "=".
std::string value_of_setting(const std::string& setting) {
  const size_t equals = setting.find('=');
  return equals == std::string::npos ? "" : setting.substr(equals + 1);
}

/// "KEY" of a value that is one KEY=VALUE; otherwise the whole value.
std::string key_of_value(const std::string& value) {
  return std::ranges::count(value, '=') == 1 ? value.substr(0, value.find('=')) : value;
}

/// The NAME=VALUE within a kubelet-arg that overrides the node's setting `name`; otherwise `setting` itself. The
/// kubelet's flag --config, and those named like a setting of the servers, mean something else.
std::string without_kubelet_arg(const std::string& setting, const std::string& name) {
  if (name_of_setting(setting) != "kubelet-arg" || name == "config") return setting;
  std::string argument = value_of_setting(setting);
  if (argument.starts_with("--")) argument.erase(0, 2);
  const bool overrides =
      name_of_setting(argument) == name && settings::Input(settings::Role::kJoin, "").flags().has(name);
  return overrides ? argument : setting;
}

/// An empty `value` matches all. Returns the number of erased settings.
size_t erase_settings(std::vector<std::string>& settings, const std::string& name, const std::string& value) {
  return std::erase_if(settings, [&](const std::string& setting) {
    const std::string each = without_kubelet_arg(setting, name);
    const std::string its = value_of_setting(each);
    return name_of_setting(each) == name && (value.empty() || its == value || key_of_value(its) == value);
  });
}

size_t erase_everywhere(Spec& spec, const std::string& name, const std::string& value) {
  size_t erased = erase_settings(spec.settings, name, value);
  for (NodeSpec& node : spec.nodes) erased += erase_settings(node.settings, name, value);
  return erased;
}

size_t erase_mounts(Spec& spec, const std::string& path) {
  const auto matches = [&](const Mount& each) {
    return path.empty() || each.node_path == path || each.to_string() == path;
  };
  size_t erased = std::erase_if(spec.mounts, matches);
  for (NodeSpec& node : spec.nodes) erased += std::erase_if(node.mounts, matches);
  return erased;
}

/// Whether a setting or the kubelet's configuration names the path, or a file below it.
bool is_named(const Spec& spec, const std::string& path) {
  const auto names_path = [&](const std::string& setting) { return (setting + "/").contains("=" + path + "/"); };
  const auto node_names_path = [&](const NodeSpec& node) { return std::ranges::any_of(node.settings, names_path); };
  return std::ranges::any_of(spec.settings, names_path) || std::ranges::any_of(spec.nodes, node_names_path) ||
         spec.kubelet_config.contains(path);
}

Status remove_setting(Spec& spec, const std::string& removed) {
  const std::string name = name_of_setting(removed);
  const std::string value = value_of_setting(removed);
  // An unset variable in a script must not remove all values.
  if (removed == name + "=") return Status::bad_request(fmt::format("flag --unset: {} has an empty value", name));
  const auto is_port = [&](uint16_t port) { return value.empty() || value == std::to_string(port); };
  const size_t erased = name == "mount"       ? erase_mounts(spec, value)
                        : name == "host-port" ? std::erase_if(spec.host_ports, is_port)
                                              : erase_everywhere(spec, name, value);
  if (erased > 0) return {};
  return Status::not_found(fmt::format("the cluster has no setting {}; `trireme cluster set` lists them", removed));
}

}  // namespace

Result<SettingChange> SettingChange::parse(std::string_view json) {
  TRY_ASSIGN(const api::Value root, api::parse_value(json));
  SettingChange change{.removed = texts_at(root, "removed"), .settings = texts_at(root, "settings")};
  for (const std::string& text : texts_at(root, "mounts")) {
    TRY_ASSIGN(change.mounts.emplace_back(), Mount::parse(text));
  }
  mark_for_settings(change.mounts, texts_at(root, "settingMounts"));
  for (const api::Value& port : array_at(root, "hostPorts")) {
    TRY_ASSIGN(change.host_ports.emplace_back(), parse_port_number(api::to_json(port)));
  }
  return change;
}

std::string SettingChange::to_json() const {
  api::Value::Array mount_texts;
  for (const Mount& mount : mounts) mount_texts.emplace_back(mount.to_string());
  const api::Value root = api::Value::Map{{"removed", to_array(removed)},
                                          {"settings", to_array(settings)},
                                          {"mounts", std::move(mount_texts)},
                                          {"settingMounts", to_array(paths_for_settings(mounts))},
                                          {"hostPorts", api::Value::Array(host_ports.begin(), host_ports.end())}};
  return api::to_json(root);
}

Result<Spec> changed_spec(Spec spec, const SettingChange& change) {
  for (const auto* settings : {&change.removed, &change.settings}) {
    for (const std::string& setting : *settings) {
      if (is_among(kFixedSettings, name_of_setting(setting)))
        return Status::bad_request(
            fmt::format("the setting {} cannot change; create a new cluster with it", name_of_setting(setting)));
    }
  }
  for (const std::string& removed : change.removed) TRY(remove_setting(spec, removed));
  std::vector<std::string> added;
  for (const std::string& setting : change.settings) {
    const std::string name = name_of_setting(setting);
    const std::string key = key_of_value(value_of_setting(setting));
    if (!is_list_setting(name)) {
      erase_everywhere(spec, name, "");
      erase_settings(added, name, "");
    } else if (key.empty()) {
      return Status::bad_request(fmt::format("{0} is a list; `--unset {0}` empties it", name));
    } else {
      erase_everywhere(spec, name, key);
    }
    added.push_back(fmt::format("{}={}", name, value_of_setting(setting)));
  }
  spec.settings.insert(spec.settings.end(), added.begin(), added.end());
  for (const Mount& mount : change.mounts) {
    erase_mounts(spec, mount.node_path);
    spec.mounts.push_back(mount);
  }
  std::erase_if(spec.mounts, [&](const Mount& each) { return each.is_for_setting && !is_named(spec, each.node_path); });
  spec.host_ports.insert(spec.host_ports.end(), change.host_ports.begin(), change.host_ports.end());
  if (spec.no_node && (!spec.mounts.empty() || !spec.host_ports.empty()))
    return Status::bad_request("a cluster with --no-node has no mounts or host ports");
  if (spec.to_json().size() > kMaxSpecBytes) return Status::bad_request("the settings are larger than 4 MiB");
  return spec;
}

}  // namespace trireme::cluster
