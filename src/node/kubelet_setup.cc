#include "node/kubelet_setup.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "api/node_labels.h"
#include "base/text.h"
#include "kubelet/config/config.h"
#include "kubelet/config/validation.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/own_addresses.h"
#include "pki/credentials.h"

namespace trireme::node {
namespace {

using kubelet::KubeletOptions;

/// What the kubelet and its plugins create below its root. Settings and seccomp profiles are the administrator's.
constexpr const char* kKubeletEntries[] = {"pods",          "plugins",       "plugins_registry", "device-plugins",
                                           "pod-resources", "pulled-images", "unpacking",        "made-volumes"};

std::string folders_file(const config::ClusterOptions& options) { return options.data_dir + "/kubelet-folders"; }

/// Whether the folder `former` is mounted at `path`.
bool shows(const std::string& path, const std::string& former) {
  std::error_code error;
  return path != former && std::filesystem::equivalent(path, former, error);
}

std::vector<std::string> ssh_ports() {
  std::vector<std::string> ports = {"22"}, files = {"/etc/ssh/sshd_config"};
  for (const std::string& name : linux::list_dir("/etc/ssh/sshd_config.d"))
    files.push_back("/etc/ssh/sshd_config.d/" + name);
  for (const std::string& file : files) {
    std::string text = linux::read_file(file).value_or("");
    std::ranges::replace(text, '\t', ' ');
    for (const std::string_view line : split_list(text, '\n')) {
      const auto words = split_list(line, ' ');
      if (words.size() > 1 && same_ignoring_case(words[0], "Port") && std::ranges::all_of(words[1], is_digit))
        ports.emplace_back(words[1]);
    }
  }
  return ports;
}

Result<std::vector<std::string>> reserved_ports(const config::ClusterOptions& options) {
  std::vector<std::string> ports = ssh_ports();
  ports.insert(ports.end(), options.reserved_ports.begin(), options.reserved_ports.end());
  if (options.network != "none" && options.network != "host-gw") ports.emplace_back("8472/UDP");
  if (options.network.find("wireguard") != std::string::npos) ports.insert(ports.end(), {"51820/UDP", "51821/UDP"});
  if (options.etcd || options.uses_own_etcd()) ports.insert(ports.end(), {"2379", "2380"});
  if (options.ingress)
    ports.insert(ports.end(), {std::to_string(options.ingress_http_port), std::to_string(options.ingress_https_port)});
  if (const std::string& address = options.proxy_healthz_bind_address; address.find(':') != std::string::npos) {
    ports.push_back(address.substr(address.rfind(':') + 1));
  }
  std::set<std::string> unique;
  for (const std::string& port : ports) {
    const auto parts = split(port, '/');
    const std::string_view protocol = parts.size() == 2 ? parts[1] : "TCP";
    const bool is_number = !parts[0].empty() && parts[0].size() <= 5 && std::ranges::all_of(parts[0], is_digit);
    if (!is_number || parts.size() > 2 || (protocol != "TCP" && protocol != "UDP" && protocol != "SCTP")) {
      return Status::bad_request(
          fmt::format("flag --reserved-ports: \"{}\" is not a port such as 8080 or 53/UDP", port));
    }
    unique.insert(fmt::format("{}/{}", parts[0], protocol));
  }
  return std::vector(unique.begin(), unique.end());
}

KubeletOptions default_kubelet_options(const config::ClusterOptions& options) {
  KubeletOptions kubelet;
  if (!options.in_default_folder()) {
    kubelet.root_dir = options.kubelet_folder();
    kubelet.pod_logs_dir = options.logs_folder() + "/pods";
    kubelet.container_logs_dir = options.logs_folder() + "/containers";
  }
  kubelet.node_name = options.node_name;
  kubelet.local_path_dir = options.local_path_folder();
  kubelet.static_pod_path = options.static_pods_folder();
  kubelet.images_dir = options.images_folder();
  kubelet.serves_ingress = options.ingress && options.network != "none";
  kubelet.node_ip = published_addresses(options, options.node_addresses());
  kubelet.node_lease_duration_seconds = options.node_lease_duration_seconds;
  kubelet.cgroup_root = options.cgroup_root();
  kubelet.address = kubelet.node_ip.front();
  // Where the node's address may change, or get a second one, a server on the first would be left behind.
  if (options.many_machines || options.follow_addresses) kubelet.address = linux::has_ipv6() ? "::" : "0.0.0.0";
  kubelet.port = options.kubelet_port;
  // This cluster's authority issues the name to its API servers, which bind it to system:kubelet-api-admin.
  kubelet.server_allowed_names = {pki::kubelet_client_identity().common_name};
  kubelet.cluster_dns = options.dns_addresses();
  kubelet.cluster_domain = options.cluster_domain;
  kubelet.resolv_conf = options.resolv_conf;
  // The disk is shared with everything else on the machine. Upstream's 15 % would evict pods with much of it free.
  kubelet.eviction_hard["imagefs.available"] = kubelet.eviction_hard["nodefs.available"] = "5%";
  return kubelet;
}

/// The admission plugin NodeRestriction would keep the node from registering.
Status check_own_label(std::string_view key) {
  if (api::kubelet_may_set_label(key)) return {};
  return Status::bad_request(
      fmt::format("flag --node-labels: a node may not give itself the label {}; set it with kubectl label node", key));
}

}  // namespace

Result<kubelet::Configuration> kubelet_configuration(const config::ClusterOptions& options) {
  const bool is_folder = linux::is_directory(options.kubelet_config);
  TRY_ASSIGN(kubelet::Configuration config,
             kubelet::read_configuration(is_folder ? "" : options.kubelet_config,
                                         is_folder ? options.kubelet_config : "", default_kubelet_options(options)));
  KubeletOptions& kubelet = config.options;
  TRY_ASSIGN(kubelet.reserved_ports, reserved_ports(options));
  if (options.max_pods != 0) kubelet.max_pods = options.max_pods;
  kubelet.register_with_taints.insert(kubelet.register_with_taints.end(), options.node_taints.begin(),
                                      options.node_taints.end());
  FlagSet flags("");
  kubelet::add_flags(flags, kubelet);
  std::vector<std::string> words;
  for (const std::string& label : options.node_labels) words.push_back("--node-labels=" + label);
  TRY(flags.parse(words).status());
  words.clear();
  for (const std::string& argument : options.kubelet_arguments)
    words.push_back(argument.starts_with("--") ? argument : "--" + argument);
  TRY(flags.parse(words).status().with_context("--kubelet-arg"));
  for (const auto& [key, value] : kubelet.node_labels) TRY(check_own_label(key));
  TRY(kubelet::validate(kubelet).with_context("the kubelet's settings"));
  return config;
}

Status prepare_kubelet_folders(const config::ClusterOptions& options, const KubeletOptions& kubelet) {
  TRY(linux::make_dirs(options.static_pods_folder(), 0700));
  // containerd has the paths of the former places, and the kubelet uses the present ones.
  const std::pair<std::string, std::string> moved[] = {
      {options.kubelet_folder() + "/pods", kubelet.root_dir + "/pods"},
      {options.kubelet_folder() + "/seccomp", kubelet.root_dir + "/seccomp"},
      {options.logs_folder() + "/pods", kubelet.pod_logs_dir}};
  std::string folders;
  for (const char* entry : kKubeletEntries) folders += fmt::format("{}/{}\n", kubelet.root_dir, entry);
  TRY(linux::update_file(folders_file(options),
                         fmt::format("{}{}\n{}\n", folders, kubelet.pod_logs_dir, kubelet.container_logs_dir), 0644));
  if (kubelet.root_dir != options.kubelet_folder() && !linux::list_dir(moved[0].first).empty()) {
    // Before the mounts below it, which a later mount of the root on itself would hide and duplicate.
    TRY(linux::make_dirs(kubelet.root_dir, 0750));
    TRY(linux::make_shared_mount(kubelet.root_dir));
  }
  for (const auto& [former, present] : moved) {
    if (former == present || linux::list_dir(former).empty() || linux::is_mount_point(present)) continue;
    TRY(linux::make_dirs(present, 0750));
    TRY(linux::bind_mount(former, present));
  }
  return {};
}

Status open_way_to_containers(const config::ClusterOptions& options) {
  namespace fs = std::filesystem;
  if (!options.container_runtime_endpoint.empty()) return {};
  TRY(linux::make_dirs(options.local_path_folder(), 0700));
  std::error_code error;
  for (const std::string& entry : linux::list_dir(options.data_dir)) {
    const std::string path = options.data_dir + "/" + entry;
    if (path != options.containerd_folder())
      fs::permissions(path, fs::perms::others_all, fs::perm_options::remove, error);
    if (error) return Status::internal(fmt::format("cannot change the mode of {}: {}", path, error.message()));
  }
  fs::permissions(options.data_dir, fs::perms::others_exec, fs::perm_options::add, error);
  return error ? Status::internal(fmt::format("cannot change the mode of {}: {}", options.data_dir, error.message()))
               : Status();
}

Status remove_kubelet_folders(const config::ClusterOptions& options, bool keep_data) {
  const std::string text = linux::read_file(folders_file(options)).value_or("");
  const auto folders = split_list(text, '\n');
  if (folders.empty()) return {};
  const std::string root(folders.front().substr(0, folders.front().rfind('/')));
  if (root == options.kubelet_folder()) return {};
  for (const std::string_view folder : folders) {
    const std::string path(folder);
    // A file system that the administrator has mounted for logs stays.
    const bool is_own_mount = path.starts_with(root) || shows(path, options.logs_folder() + "/pods");
    if (is_own_mount) TRY(linux::unmount_under(path));
    for (const std::string& entry : keep_data ? std::vector<std::string>() : linux::list_dir(path)) {
      // The folders of logs may be shared: a pod's entries have two underscores in their names.
      if (path.starts_with(root) || std::ranges::count(entry, '_') == 2)
        TRY(linux::remove_tree(fmt::format("{}/{}", path, entry)));
    }
    ::rmdir(path.c_str());  // If it is empty.
  }
  if (shows(root + "/seccomp", options.kubelet_folder() + "/seccomp")) TRY(linux::unmount(root + "/seccomp"));
  if (linux::is_mounted_on_itself(root)) TRY(linux::unmount(root));
  ::rmdir(root.c_str());
  return {};
}

std::vector<std::string> published_addresses(const config::ClusterOptions& options,
                                             std::vector<std::string> addresses) {
  if (!options.follow_addresses || options.ingress || addresses.size() < 2) return addresses;
  const auto is_ipv6 = [](std::string_view text) { return text.find(':') != std::string_view::npos; };
  const std::string ranges = options.cluster_cidr + "," + options.service_cidr;
  if (std::ranges::count(split_list(ranges), is_ipv6(addresses.back()), is_ipv6) == 0) addresses.pop_back();
  return addresses;
}

}  // namespace trireme::node
