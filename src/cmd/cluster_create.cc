#include <fmt/format.h>

#include <algorithm>

#include "api/yaml.h"
#include "base/text.h"
#include "client/kubeconfig.h"
#include "cluster/kind_config.h"
#include "cluster/node_command.h"
#include "cluster/user_commands.h"
#include "cmd/cluster_verbs.h"
#include "linux/file.h"

namespace trireme::cmd {
namespace {

using cluster::Spec;

constexpr size_t kMaxKindFileBytes = 1 << 20;

Result<Spec> spec_by_counts(const ClusterFlags& flags) {
  const int servers = flags.servers;
  const int nodes = flags.nodes == 1 ? servers : flags.nodes;
  if (servers < 1 || nodes < servers || nodes > cluster::kMostNodes)
    return Status::bad_request(
        fmt::format("--nodes counts the servers, too: it must be from --servers to {}", cluster::kMostNodes));
  Spec spec{.no_node = flags.no_node, .api = {.node_port = cluster::kNodeApiPort}};
  for (int number = 1; number <= nodes; ++number)
    spec.nodes.push_back({.name = fmt::format("node-{}", number), .number = number, .is_server = number <= servers});
  if (servers > 1) spec.settings.emplace_back("etcd=true");
  return spec;
}

Result<Spec> spec_by_snapshot(const std::string& name) {
  TRY_ASSIGN(const cluster::Answer answer,
             cluster::submit({.action = "clone-spec", .snapshot = name}, cluster::is_roots_snapshot(name)));
  return Spec::parse(answer.at(0));
}

/// A setting that names a file or folder of the host gets its full path, at which the nodes have it, too.
Status add_host_setting(const std::string& setting, Spec& spec) {
  const size_t equals = setting.find('=');
  if (equals == std::string::npos || setting.starts_with('-'))
    return Status::bad_request(fmt::format("flag --set: \"{}\" is not NAME=VALUE", setting));
  std::string value = setting.substr(equals + 1);
  const auto has_value = [&](const cluster::Mount& mount) { return (value + "/").starts_with(mount.node_path + "/"); };
  const bool is_path = value.starts_with('/') || value.starts_with("./") || value.starts_with("../") ||
                       (value.contains('.') && !linux::is_directory(value));
  if (is_path && linux::exists(value) && std::ranges::none_of(spec.mounts, has_value)) {
    value = config::DataFolder::at(value).data_dir;
    const bool is_written = linux::is_directory(value) || setting.starts_with("audit-log-path=");
    const auto is_same = [&](const cluster::Mount& mount) {
      return mount.host_path == value && mount.node_path == value;
    };
    if (!spec.no_node && std::ranges::none_of(spec.mounts, is_same))
      spec.mounts.push_back({value, value, /*is_read_only=*/!is_written, /*is_for_setting=*/true});
  } else if (setting.starts_with("audit-log-path=") && value != "-" && !spec.no_node &&
             std::ranges::none_of(spec.mounts, has_value)) {
    fmt::print(stderr, "Warning: the audit log stays inside the servers. To get it on this host, create {} first\n",
               value);
  }
  spec.settings.push_back(setting.substr(0, equals + 1) + value);
  return {};
}

Status add_mounts_and_settings(const ClusterFlags& flags, Spec& spec) {
  if (!flags.emulated_version.empty()) spec.settings.push_back("emulated-version=" + flags.emulated_version);
  TRY(add_host_flags(flags, spec));
  if (flags.fake_nodes == 0) return {};
  spec.nodes.front().settings.push_back(fmt::format("fake-nodes={}", flags.fake_nodes));
  if (spec.values_of("cluster-cidr").empty())
    spec.settings.emplace_back("cluster-cidr=10.224.0.0/11");  // The usual range has room for 256 nodes.
  return {};
}

Status add_ports(const ClusterFlags& flags, Spec& spec) {
  for (const std::string& text : flags.ports) {
    TRY_ASSIGN(spec.ports.emplace_back(), cluster::Port::parse(text));
  }
  if (!flags.registry.empty()) {
    TRY_ASSIGN(spec.registry_port, cluster::parse_port_number(flags.registry));
  }
  if (flags.api_port.empty()) return {};
  const auto api = cluster::Port::parse(fmt::format("{}:{}", flags.api_port, cluster::kNodeApiPort));
  if (!api.ok())
    return Status::bad_request(fmt::format("flag --api-port: \"{}\" is not [ADDRESS:]PORT", flags.api_port));
  spec.api = *api;
  return {};
}

Result<IpPrefix> parse_subnet(const std::string& text) {
  const auto subnet = IpPrefix::parse(text);
  if (subnet && !subnet->address.is_ipv6() && subnet->length == 24 && subnet->masked() == *subnet &&
      subnet->address.is_global_unicast())
    return *subnet;
  return Status::bad_request(fmt::format("flag --subnet: \"{}\" is not an IPv4 /24 (example: 10.213.7.0/24)", text));
}

void print_how_to_use(const std::string& name, const Spec& spec, Duration taken) {
  fmt::print("The cluster {} is ready after {:.1f} s.\n", name, std::chrono::duration<double>(taken).count());
  for (const cluster::Port& port : spec.ports) fmt::print("{}\n", port.describe());
  if (spec.registry_port != 0) fmt::print("localhost:{} is its registry.\n", spec.registry_port);
  if (spec.kubeconfig.empty()) return fmt::print("`trireme cluster kubeconfig {}` prints its kubeconfig.\n", name);
  fmt::print("{} is the current context of {}. Try: kubectl{} get {}\n", spec.context, spec.kubeconfig,
             kubeconfig_flag(spec), spec.no_node ? "namespaces" : "nodes");
}

}  // namespace

Status add_host_flags(const ClusterFlags& flags, Spec& spec) {
  for (const std::string& text : flags.mounts) {
    TRY_ASSIGN(cluster::Mount mount, cluster::Mount::parse(text));
    if (!linux::exists(mount.host_path))
      return Status::not_found(fmt::format("flag --mount: {} does not exist", mount.host_path));
    spec.mounts.push_back(std::move(mount));
  }
  for (const std::string& setting : flags.settings) TRY(add_host_setting(setting, spec));
  for (const std::string& text : flags.host_ports) {
    TRY_ASSIGN(spec.host_ports.emplace_back(), cluster::parse_port_number(text));
  }
  return {};
}

std::string kubeconfig_flag(const Spec& spec) {
  const std::vector<std::string> files = client::kubeconfig_paths();
  const auto first = std::ranges::find_if(files, linux::exists);
  const bool is_default = first != files.end() && config::DataFolder::at(*first).data_dir == spec.kubeconfig;
  return is_default && !cluster::may_have_lost_kubeconfig() ? "" : " --kubeconfig " + spec.kubeconfig;
}

Result<Spec> spec_by_kind_file(const std::string& file, std::string& name, const std::string& image) {
  std::string text = file.empty() ? "{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4}" : "";
  if (file == "-") {
    // /dev/stdin cannot be opened if it is a socket, or another user's pipe.
    TRY(linux::read_pieces(STDIN_FILENO, [&](std::string_view piece) {
      return text.append(piece).size() <= kMaxKindFileBytes ? Status()
                                                            : Status::bad_request("the input is larger than 1 MiB");
    }));
  } else if (!file.empty()) {
    TRY_ASSIGN(text, linux::read_file(file, kMaxKindFileBytes));
  }
  auto config = cluster::read_kind_config(text, name, image);
  if (!config.ok()) return file.empty() ? config.status() : config.status().with_context(file);
  for (const std::string& line : config->ignored)
    fmt::print(stderr, "Warning: {}{}\n", line.starts_with("--") ? "" : file + ": ", line);
  name = config->name;
  return std::move(config->spec);
}

Status create_cluster(const ClusterFlags& flags) {
  const auto began = std::chrono::steady_clock::now();
  const bool has_counts = flags.nodes != 1 || flags.servers != 1 || flags.no_node;
  if (int{has_counts} + int{!flags.config.empty()} + int{!flags.from.empty()} > 1)
    return Status::bad_request("the nodes come from only one of: --nodes, --servers and --no-node; --config; --from");
  std::string name = flags.name;
  TRY_ASSIGN(Spec spec, !flags.from.empty()    ? spec_by_snapshot(flags.from)
                        : flags.config.empty() ? spec_by_counts(flags)
                                               : spec_by_kind_file(flags.config, name));
  TRY_ASSIGN(const cluster::Folder folder, cluster::Folder::of(name.empty() ? kDefaultCluster : name));
  TRY(add_mounts_and_settings(flags, spec));
  TRY(add_ports(flags, spec));
  if (!flags.subnet.empty()) {
    TRY_ASSIGN(spec.network, parse_subnet(flags.subnet));
  }
  spec.context = flags.context.empty() ? "trireme-" + folder.name : flags.context;
  cluster::choose_kubeconfig(flags.kubeconfig, spec);
  if (flags.kubeconfig == "none") spec.kubeconfig.clear();
  if (flags.dry_run) {
    TRY(cluster::check_settings(spec).status());
    for (const cluster::Port& port : spec.ports) {
      if (!port.node.empty()) TRY(spec.find_node(port.node).status());
    }
    TRY_ASSIGN(const std::string yaml, api::json_to_yaml(spec.to_json()));
    fmt::print("{}", yaml);
    return {};
  }
  TRY_ASSIGN(spec,
             cluster::create_with_context({.action = "create", .cluster = folder.name, .snapshot = flags.from}, spec));
  cluster::warn_of_kubeconfig(spec, /*was_named=*/!flags.kubeconfig.empty());
  print_how_to_use(folder.name, spec, std::chrono::steady_clock::now() - began);
  return {};
}

}  // namespace trireme::cmd
