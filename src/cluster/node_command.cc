#include "cluster/node_command.h"

#include <fmt/format.h>
#include <sys/mman.h>

#include <algorithm>
#include <set>

#include "api/yaml.h"
#include "base/host_port.h"
#include "base/text.h"
#include "cluster/kind_folders.h"
#include "config/settings_file.h"
#include "linux/file.h"
#include "settings/parsers.h"
#include "settings/resolve.h"

namespace trireme::cluster {
namespace {

using settings::Role;

constexpr std::string_view kOwnSettings[] = {"advertise-address", "bind-address", "ca-hash",     "data-dir",
                                             "https-port",        "join",         "no-node",     "node-ip",
                                             "node-name",         "ready-file",   "secure-port", "token"};
constexpr const char* kPublicRegistries[] = {
    "docker.io", "registry.k8s.io", "quay.io",           "ghcr.io",
    "gcr.io",    "public.ecr.aws",  "mcr.microsoft.com", "registry.gitlab.com"};

Role role_of(const Spec& spec, const NodeSpec& node) {
  return spec.no_node ? Role::kUp : node.is_server ? Role::kServer : Role::kJoin;
}

/// The user's settings as flags.
std::vector<std::string> given_flags(const Spec& spec, const NodeSpec& node) {
  settings::Input of_role(role_of(spec, node), "");
  std::vector<std::string> flags;
  for (const std::string& setting : spec.settings) {
    if (node.is_server || of_role.flags().has(name_of_setting(setting))) flags.push_back("--" + setting);
  }
  for (const std::string& setting : node.settings) flags.push_back("--" + setting);
  return flags;
}

/// The flag with the host's name of a path that the node has by a mount.
std::string as_seen_from_host(const std::string& flag, const Spec& spec, const NodeSpec& node) {
  const size_t value = flag.find('=') + 1;
  for (const auto* mounts : {&node.mounts, &spec.mounts}) {
    for (const Mount& mount : *mounts) {
      if ((flag.substr(value) + "/").starts_with(mount.node_path + "/"))
        return flag.substr(0, value) + mount.host_path + flag.substr(value + mount.node_path.size());
    }
  }
  return flag;
}

/// Whether a file of `--set config=FILE` has the setting, which a flag would override.
bool is_in_users_file(std::string_view setting, const Spec& spec, const NodeSpec& node) {
  return std::ranges::any_of(spec.values_of("config"), [&](const std::string& file) {
    const std::string text = linux::read_file(as_seen_from_host("=" + file, spec, node).substr(1)).value_or("");
    return api::parse_yaml(text).value_or({}).find(setting) != nullptr;
  });
}

Result<settings::Settings> resolve_node(const Spec& spec, const NodeSpec& node) {
  std::vector<std::string> words = {"--node-name=" + node.name, "--data-dir=" + std::string(config::kDefaultDataDir)};
  if (spec.no_node) words.emplace_back("--no-node");
  const Descriptor kubelet_config(::memfd_create("kubelet-config", MFD_CLOEXEC));
  if (!spec.kubelet_config.empty()) {
    const std::string path = fmt::format("/proc/self/fd/{}", kubelet_config.get());
    TRY(linux::write_existing(path, spec.kubelet_config));
    words.push_back("--kubelet-config=" + path);
  }
  for (const std::string& flag : given_flags(spec, node)) {
    if (std::ranges::count(kOwnSettings, name_of_setting(flag.substr(2))) > 0)
      return Status::bad_request(
          fmt::format("the cluster chooses the setting {} itself", name_of_setting(flag.substr(2))));
    words.push_back(as_seen_from_host(flag, spec, node));
  }
  settings::Input input(role_of(spec, node), "");
  TRY_ASSIGN(const auto arguments, input.read_named_files(words));
  if (!arguments.empty()) return Status::bad_request("write each setting as NAME=VALUE");
  // The node gets addresses of the families that its pods have.
  settings::Host host{.name = node.name, .addresses = {"192.0.2.1", "2001:db8::1"}, .has_ipv6 = true};
  const std::vector<std::string> ranges = spec.values_of("cluster-cidr");
  if (!ranges.empty() && ranges.back().find(':') < ranges.back().find(',')) std::ranges::reverse(host.addresses);
  return settings::resolve(input, host, {}).checked();
}

std::set<std::string> list_settings() {
  std::set<std::string> names;
  for (const Role role : {Role::kServer, Role::kJoin}) {
    settings::Input input(role, "");
    for (const FlagSet::Flag* flag : input.flags().visible()) {
      if (flag->type == FlagSet::Type::kList) names.insert(flag->name);
    }
  }
  return names;
}

/// Moves the user's settings from the flags to the last settings file. The cluster's own flags of the same names move
/// too, because a flag would override the file.
NodeCommand with_private_settings(std::vector<std::string> words, const State& state, const Spec& spec,
                                  const NodeSpec& node) {
  std::set<std::string> names;
  for (std::string& flag : given_flags(spec, node)) {
    names.insert(name_of_setting(flag.substr(2)));
    words.push_back(std::move(flag));
  }
  const bool names_file = names.erase("config") > 0 || node.number != 1;
  if (names.empty()) return {std::move(words), ""};
  NodeCommand command;
  api::Value file;
  for (std::string& word : words) {
    const std::string name = word.starts_with("--") ? name_of_setting(word.substr(2)) : "";
    const size_t equals = word.find('=');
    if (!names.contains(name) || equals == std::string::npos) {
      command.words.push_back(std::move(word));
      continue;
    }
    if (!file[name].is_array() || !is_list_setting(name)) file[name] = api::Value::array();
    file[name].push_back(word.substr(equals + 1));
  }
  // Without --config, the first server reads the usual file, which the user may have mounted or written.
  const std::string usual(config::kSettingsFile);
  const std::string mounted = as_seen_from_host("=" + usual, spec, node).substr(1);
  const bool is_mounted = mounted != usual || std::ranges::count(spec.all_mounts(), usual, &Mount::node_path) > 0;
  if (!spec.no_node && !names_file && linux::exists(is_mounted ? mounted : state.node_root(node) + usual))
    command.words.push_back("--config=" + usual);
  command.words.push_back(fmt::format("--config={}{}", spec.no_node ? state.node_root(node) : "", kNodeSettingsFile));
  command.settings = api::to_json(file);
  return command;
}

}  // namespace

std::string name_of_setting(const std::string& setting) {
  return replace_all(setting.substr(0, setting.find('=')), "_", "-");
}

bool is_list_setting(const std::string& name) {
  static const std::set<std::string> kLists = list_settings();
  return kLists.contains(name);
}

bool is_passed_to_nodes(std::string_view variable) {
  return variable == "PATH" || lowered(variable).ends_with("_proxy") || variable.starts_with("TRIREME_") ||
         variable.starts_with("SSL_CERT_") || variable.ends_with("SAN_OPTIONS");
}

std::string kubelet_config_of(const Spec& spec) {
  using Map = api::Value::Map;
  api::Value config = api::parse_value(spec.kubelet_config).value_or({});
  if (!config.is_object()) config = Map();
  config.as_object().merge(Map{{"apiVersion", "kubelet.config.k8s.io/v1beta1"},
                               {"kind", "KubeletConfiguration"},
                               {"evictionHard", Map{{"memory.available", "100Mi"}}},
                               {"imageGCHighThresholdPercent", 100}});
  return api::to_json(config);
}

bool is_free_setting(const std::string& name) {
  return settings::Input(Role::kServer, "").flags().has(name) && std::ranges::count(kOwnSettings, name) == 0;
}

Result<Ranges> check_settings(const Spec& spec) {
  if (!spec.registry_config.empty() && !spec.values_of("registry-config").empty())
    return Status::bad_request(
        "registry-config would replace registry.configs of containerdConfigPatches; use only one");
  Ranges ranges;
  for (const NodeSpec& node : spec.nodes) {
    if (!ranges.pods.empty() && node.settings.empty()) continue;
    TRY_ASSIGN(const settings::Settings resolved, resolve_node(spec, node));
    if (node.is_server) ranges = {resolved.machine.network.pod_ranges, resolved.machine.network.service_ranges};
  }
  return ranges;
}

std::vector<std::pair<std::string, std::vector<std::string>>> cached_registries(const Spec& spec) {
  // These files may send pulls to a company's mirror, which the cache must not bypass.
  if (spec.no_node || !spec.values_of("registry-config").empty() || !spec.values_of("config").empty()) return {};
  if (!spec.registry_config.empty() || has_registry_hosts(spec.all_mounts())) return {};
  std::map<std::string, std::vector<std::string>> urls;
  for (const char* host : kPublicRegistries) urls[host];
  for (const std::string& list : spec.values_of("registry-mirror")) {
    for (const std::string_view text : split_list(list)) {
      auto [host, url] = settings::parse_mirror(std::string(text)).value_or({});
      if (host == "*") return {};
      if (urls.contains(host)) urls[host].push_back(std::move(url));
    }
  }
  for (auto& [host, each] : urls) each.push_back("https://" + (host == "docker.io" ? "registry-1.docker.io" : host));
  return {urls.begin(), urls.end()};
}

NodeCommand node_command(const State& state, const Spec& spec, const NodeSpec& node, const NodeSpec* server) {
  const config::DataFolder data = state.data_folder(node);
  std::vector<std::string> words = {spec.no_node ? "up" : node.is_server ? "server" : "join"};
  const auto set = [&](std::string_view name, const auto& value) {
    words.push_back(fmt::format("--{}={}", name, value));
  };
  if (server != nullptr && !spec.no_node) {
    const std::string address = host_port(spec.node_addresses(server->number).at(0).to_string(), kNodeApiPort);
    if (!node.is_server) words.push_back(address);
    if (node.is_server && node.number != 1 && !linux::exists(data.control_plane_file())) set("join", address);
  }
  set("node-name", node.name);
  if (spec.no_node) {
    set("no-node", true);
    set("data-dir", data.data_dir);
    set("bind-address", spec.api.address);
    set("https-port", spec.api.host_port);
    set("ready-file", state.node_root(node) + kReadyFile);
  } else {
    std::vector<std::string> addresses;
    for (const IpAddress& address : spec.node_addresses(node.number)) addresses.push_back(address.to_string());
    set("node-ip", join_texts(addresses, ","));
    set("ready-file", kReadyFile);
    if (node.number != 1) set("config", kInvitationFile);
    if (!spec.kubelet_config.empty() || !is_in_users_file("kubelet-config", spec, node))
      set("kubelet-config", kKubeletConfigFile);
    if (!spec.registry_config.empty()) set("registry-config", kRegistryConfigFile);
    // A worker gets the names too, because it may start with what its server said at another address.
    if (!is_in_users_file("dns-host", spec, node)) {
      for (const char* name : kHostNames)
        set("dns-host", fmt::format("{}={}", name, spec.address(kHostNumber).to_string()));
    }
    const std::string cache = host_port(spec.address(kSwitchNumber).to_string(), kImageCachePort);
    for (const auto& [host, urls] : cached_registries(spec))
      set("registry-mirror", fmt::format("{}=http://{}", host, cache));
  }
  if (node.is_server) {
    set("snapshot-schedule", "");
    if (IpAddress::parse(spec.api.address).value_or(IpAddress()).bytes != IpAddress().bytes)
      set("apiserver-cert-extra-sans", spec.api.address);
  }
  return with_private_settings(std::move(words), state, spec, node);
}

}  // namespace trireme::cluster
