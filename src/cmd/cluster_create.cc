#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>

#include "api/yaml.h"
#include "base/text.h"
#include "cluster/contexts.h"
#include "cluster/kind_config.h"
#include "cluster/node_command.h"
#include "cluster/operations.h"
#include "cmd/cluster_verbs.h"
#include "linux/file.h"

namespace trireme::cmd {
namespace {

using cluster::Spec;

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

Result<Spec> spec_by_kind_file(const std::string& file, std::string& name) {
  TRY_ASSIGN(const std::string text, linux::read_file(file == "-" ? "/dev/stdin" : file, 1 << 20));
  auto config = cluster::read_kind_config(text, name);
  if (!config.ok()) return config.status().with_context(file);
  for (const std::string& line : config->ignored) fmt::print(stderr, "Warning: {}: {}\n", file, line);
  name = config->name;
  return std::move(config->spec);
}

/// A setting that names a file or folder of the host gets its full path, at which the nodes have it, too.
Status add_host_setting(const std::string& setting, Spec& spec) {
  const size_t equals = setting.find('=');
  if (equals == std::string::npos || setting.starts_with('-'))
    return Status::bad_request(fmt::format("flag --set: \"{}\" is not NAME=VALUE", setting));
  std::string value = setting.substr(equals + 1);
  const auto has_value = [&](const cluster::Mount& mount) { return (value + "/").starts_with(mount.node_path + "/"); };
  const bool is_path = value.starts_with('/') || value.starts_with("./") || value.starts_with("../") ||
                       (value.find('.') != std::string::npos && !linux::is_directory(value));
  if (is_path && linux::exists(value) && std::ranges::none_of(spec.mounts, has_value)) {
    value = config::DataFolder::at(value).data_dir;
    if (!spec.no_node) spec.mounts.push_back({value, value, /*is_read_only=*/!linux::is_directory(value)});
  }
  spec.settings.push_back(setting.substr(0, equals + 1) + value);
  return {};
}

Status add_mounts_and_settings(const ClusterFlags& flags, Spec& spec) {
  for (const std::string& text : flags.mounts) {
    TRY_ASSIGN(cluster::Mount mount, cluster::Mount::parse(text));
    if (!linux::exists(mount.host_path))
      return Status::not_found(fmt::format("flag --mount: {} does not exist", mount.host_path));
    spec.mounts.push_back(std::move(mount));
  }
  if (!flags.emulated_version.empty()) spec.settings.push_back("emulated-version=" + flags.emulated_version);
  for (const std::string& setting : flags.settings) TRY(add_host_setting(setting, spec));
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
  for (const std::string& text : flags.host_ports) {
    TRY_ASSIGN(spec.host_ports.emplace_back(), cluster::parse_port_number(text));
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

/// A kubeconfig keeps its mode, although the administrator of real nodes can become root on the host.
void warn_of_public_kubeconfig(const Spec& spec) {
  struct stat info {};
  if (spec.no_node || ::stat(spec.kubeconfig.c_str(), &info) != 0 || !S_ISREG(info.st_mode) ||
      (info.st_mode & S_IROTH) == 0)
    return;
  fmt::print(stderr, "Warning: {0} is world-readable, and its key gives root on this host; run: chmod o-r {0}\n",
             spec.kubeconfig);
}

void print_how_to_use(const cluster::Cluster& made, Duration taken) {
  const Spec& spec = made.spec();
  fmt::print("The cluster {} is ready after {:.1f} s.\n", made.folder().name,
             std::chrono::duration<double>(taken).count());
  for (const cluster::Port& port : spec.ports) fmt::print("{}\n", port.describe());
  if (spec.registry_port != 0) fmt::print("localhost:{} is its registry.\n", spec.registry_port);
  if (spec.kubeconfig.empty())
    return fmt::print("`trireme cluster kubeconfig {}` prints its kubeconfig.\n", made.folder().name);
  fmt::print("{} is the current context of {}. Try: kubectl get {}\n", spec.context, spec.kubeconfig,
             spec.no_node ? "namespaces" : "nodes");
}

}  // namespace

Status create_cluster(const ClusterFlags& flags) {
  const auto began = std::chrono::steady_clock::now();
  const bool has_counts = flags.nodes != 1 || flags.servers != 1 || flags.no_node;
  if (int{has_counts} + int{!flags.config.empty()} + int{!flags.from.empty()} > 1)
    return Status::bad_request("the nodes come from only one of: --nodes, --servers and --no-node; --config; --from");
  std::string name = flags.name;
  std::optional<cluster::Snapshot> origin;
  if (!flags.from.empty()) {
    TRY_ASSIGN(origin, cluster::Snapshot::find(flags.from));
  }
  TRY_ASSIGN(Spec spec, origin                 ? cluster::spec_of_clone(*origin)
                        : flags.config.empty() ? spec_by_counts(flags)
                                               : spec_by_kind_file(flags.config, name));
  TRY_ASSIGN(const cluster::Folder folder, cluster::Folder::of(name.empty() ? kDefaultCluster : name));
  TRY(add_mounts_and_settings(flags, spec));
  TRY(add_ports(flags, spec));
  const host::Account caller = host::Account::of_caller();
  spec.context = flags.context.empty() ? "trireme-" + folder.name : flags.context;
  spec.kubeconfig = flags.kubeconfig.empty()     ? cluster::default_kubeconfig(caller)
                    : flags.kubeconfig == "none" ? ""
                                                 : config::DataFolder::at(flags.kubeconfig).data_dir;
  spec.kubeconfig_owner = caller.uid;
  if (flags.dry_run) {
    TRY(cluster::check_settings(spec).status());
    TRY_ASSIGN(const std::string yaml, api::json_to_yaml(spec.to_json()));
    fmt::print("{}", yaml);
    return {};
  }
  TRY_ASSIGN(const cluster::Cluster made, cluster::Cluster::create(folder, std::move(spec), origin));
  warn_of_public_kubeconfig(made.spec());
  print_how_to_use(made, std::chrono::steady_clock::now() - began);
  return {};
}

}  // namespace trireme::cmd
