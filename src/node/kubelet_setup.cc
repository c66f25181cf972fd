#include "node/kubelet_setup.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/text.h"
#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::node {
namespace {

using kubelet::KubeletOptions;

/// What the kubelet and its plugins create below its root. Settings and seccomp profiles are the administrator's.
constexpr const char* kKubeletEntries[] = {"pods",          "plugins",       "plugins_registry", "device-plugins",
                                           "pod-resources", "pulled-images", "unpacking",        "made-volumes"};

std::string folders_file(const config::DataFolder& options) { return options.data_dir + "/kubelet-folders"; }

/// Whether the folder `former` is mounted at `path`.
bool shows(const std::string& path, const std::string& former) {
  std::error_code error;
  return path != former && std::filesystem::equivalent(path, former, error);
}

}  // namespace

Status prepare_kubelet_folders(const config::DataFolder& options, const KubeletOptions& kubelet) {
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

Status open_way_to_containers(const config::DataFolder& options) {
  namespace fs = std::filesystem;
  TRY(linux::make_dirs(options.local_path_folder(), 0700));
  std::error_code error;
  for (const std::string& entry : linux::list_dir(options.data_dir)) {
    const std::string path = options.data_dir + "/" + entry;
    // The target of a link is not the data folder's, and the link opens no new way to it.
    if (path != options.containerd_folder() && !fs::is_symlink(path, error))
      fs::permissions(path, fs::perms::others_all, fs::perm_options::remove, error);
    if (error) return Status::internal(fmt::format("cannot change the mode of {}: {}", path, error.message()));
  }
  fs::permissions(options.data_dir, fs::perms::others_exec, fs::perm_options::add, error);
  return error ? Status::internal(fmt::format("cannot change the mode of {}: {}", options.data_dir, error.message()))
               : Status();
}

std::string last_kubelet_root(const config::DataFolder& options) {
  const std::string text = linux::read_file(folders_file(options)).value_or("");
  const auto folders = split_list(text, '\n');
  return folders.empty() ? options.kubelet_folder()
                         : std::string(folders.front().substr(0, folders.front().rfind('/')));
}

Status remove_kubelet_folders(const config::DataFolder& options, bool keep_data) {
  const std::string text = linux::read_file(folders_file(options)).value_or("");
  const auto folders = split_list(text, '\n');
  const std::string root = last_kubelet_root(options);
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

std::vector<std::string> published_addresses(const NodeSettings& node, std::vector<std::string> addresses) {
  if (!node.machine.follows_addresses || node.ingress || addresses.size() < 2) return addresses;
  const bool is_ipv6 = addresses.back().contains(':');
  const auto has_family = [&](const IpPrefix& range) { return range.address.is_ipv6() == is_ipv6; };
  const config::ClusterNetwork& network = node.machine.network;
  if (std::ranges::none_of(network.pod_ranges, has_family) && std::ranges::none_of(network.service_ranges, has_family))
    addresses.pop_back();
  return addresses;
}

std::vector<std::string> shown_addresses(const std::vector<std::string>& own, std::vector<std::string> public_ones) {
  const auto is_ipv6 = [](const std::string& address) { return address.contains(':'); };
  for (const std::string& address : own) {
    if (std::ranges::count(public_ones, is_ipv6(address), is_ipv6) == 0) public_ones.push_back(address);
  }
  return public_ones;
}

}  // namespace trireme::node
