#include "machine/reset.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/text.h"
#include "config/folder_marker.h"
#include "controlplane/etcd_member.h"
#include "host/data_disk.h"
#include "ingress/nginx.h"
#include "join/membership.h"
#include "linux/cgroup.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "linux/route.h"
#include "node/containerd.h"
#include "node/dns.h"
#include "node/dns_fallback.h"
#include "node/kubelet_setup.h"
#include "node/network.h"
#include "node/node.h"
#include "node/node_lock.h"
#include "node/overlay.h"
#include "node/runtime.h"
#include "node/usual_places.h"
#include "policy/kernel_table.h"
#include "process/instance_lock.h"
#include "process/progress.h"
#include "proxy/proxy.h"
#include "settings/resolve.h"

namespace trireme::machine {
namespace {

constexpr auto kContainerdTimeout = std::chrono::seconds(30);

/// The runtime that the settings name, or the flags of a join; empty for the node's own containerd.
std::string given_endpoint(const settings::Settings& settings) {
  if (settings.node && !settings.node->runtime.endpoint.empty()) return settings.node->runtime.endpoint;
  settings::Input joined(settings::Role::kJoin, "");
  const auto membership = join::read_membership(settings.machine.membership_file());
  if (!membership.ok() || !joined.flags().parse(membership->flags).ok()) return {};
  return settings::resolve(joined, {}, {}).settings.node.value_or(node::NodeSettings()).runtime.endpoint;
}

/// Removes the pods through containerd, so that sandboxes, addresses and port rules are undone by those who made them.
Status remove_pods(const config::DataFolder& options, const std::string& endpoint) {
  if (!endpoint.empty()) return node::remove_all_pods(endpoint);
  if (!linux::exists(options.containerd_folder() + "/root")) return {};
  // With the network plugin that has made them.
  TRY_ASSIGN(node::ContainerdOptions containerd_options, node::last_containerd_options(options.containerd_folder()));
  if (linux::list_dir(containerd_options.cni_config_folder).empty()) {
    // It was removed meanwhile, and without one containerd keeps pods. Links go with their namespaces.
    containerd_options.cni_config_folder = options.network_folder() + "/no-plugin";
    TRY(linux::make_dirs(containerd_options.cni_config_folder));
    TRY(linux::write_file(containerd_options.cni_config_folder + "/none.conflist",
                          R"({"cniVersion": "0.4.0", "name": "none", "plugins": [{"type": "loopback"}]})", 0644));
  }
  TRY_ASSIGN(auto containerd, node::Containerd::start(containerd_options));
  Status status = containerd->wait_ready(kContainerdTimeout);
  if (status.ok()) status = node::remove_all_pods(containerd->endpoint());
  containerd->stop();
  return status;
}

Status remove_network(const config::DataFolder& options, const node::NodeNetworkOptions& network) {
  const auto lock = node::NodeLock::take();
  if (lock.status().is(Reason::kConflict)) {
    fmt::print("  Another node runs on this machine, so its rules, routes and kernel settings stay\n");
    node::DnsFallback::end(options.dns_folder());
    TRY(node::release_usual_places(options));
    return linux::delete_link(network.bridge);
  }
  TRY(proxy::remove_proxy_rules());
  TRY(node::remove_node_dns(options.dns_folder()));
  TRY(node::remove_node_overlay(options));
  TRY(node::release_usual_places(options));
  TRY(node::remove_node_network(network));
  return policy::remove_kernel_table();
}

/// Ends what the runtime did not: shims that their containerd knows nothing of any more, and processes still in the
/// cluster's control groups. A crash in the middle of a removal can leave both.
void end_leftovers(const config::DataFolder& options, const linux::Cgroups& cgroups, const std::string& cgroup) {
  // The node's own containerd still runs if the settings have named another one since.
  if (const pid_t own = node::running_containerd(options.containerd_folder()))
    linux::terminate_process(own, std::chrono::seconds(1));
  std::string address = options.containerd_folder() + "/containerd.sock";
  for (const pid_t pid : linux::all_processes()) {
    std::vector<std::string> words = linux::command_line_of(pid);
    bool is_shim = !words.empty() && words[0].ends_with("containerd-shim-runc-v2");
    for (const std::string& word : words) {
      if (is_shim && word == address) linux::terminate_process(pid, std::chrono::seconds(1));
    }
  }
  for (pid_t pid : cgroups.processes(cgroup)) linux::terminate_process(pid, std::chrono::seconds(1));
}

/// The entries of the data folder, except those that were there before Trireme.
std::vector<std::string> own_entries(const std::string& folder, const std::vector<std::string>& foreign) {
  std::vector<std::string> entries = linux::list_dir(folder);
  std::erase_if(entries, [&](const std::string& entry) { return std::ranges::count(foreign, entry) > 0; });
  return entries;
}

/// Unmounts what the kubelet and containerd have mounted in the data folder. The administrator's disks stay.
Status unmount_for_pods(const config::DataFolder& options) {
  const std::string kubelet = options.kubelet_folder();
  const std::string containerd = options.containerd_folder();
  for (const std::string& folder :
       {kubelet + "/pods", kubelet + "/plugins", containerd + "/state", containerd + "/root/tmpmounts"}) {
    for (const std::string& entry : linux::list_dir(folder))
      TRY(linux::unmount_under(fmt::format("{}/{}", folder, entry)));
  }
  return linux::is_mounted_on_itself(kubelet) ? linux::unmount(kubelet) : Status();
}

/// Empties the data folder. The marker goes last, so that an interrupted reset can be repeated.
Status remove_files(const std::string& folder, const std::vector<std::string>& foreign) {
  std::vector<std::string> entries = own_entries(folder, foreign);
  std::stable_partition(entries.begin(), entries.end(), [](const std::string& entry) { return entry != "lock"; });
  std::stable_partition(entries.begin(), entries.end(),
                        [](const std::string& entry) { return entry != config::kFolderMarker; });
  for (const std::string& entry : entries) TRY(linux::remove_tree(fmt::format("{}/{}", folder, entry)));
  if (!foreign.empty()) return {};
  // A link or a file system that the user has put there stays.
  if (std::filesystem::is_symlink(folder) || linux::is_mount_point(folder)) return {};
  return linux::remove_tree(folder);
}

void describe_reset(const config::DataFolder& options, const std::vector<std::string>& foreign, bool keep_data) {
  fmt::print("Would end the pods of {}, and remove their control groups, network and mounts\n", options.data_dir);
  if (keep_data) return;
  fmt::print("Would delete from it: {}\n", join_texts(own_entries(options.data_dir, foreign), ", "));
  if (const std::vector<std::string> volumes = linux::list_dir(options.local_path_folder()); !volumes.empty()) {
    fmt::print("The data of these volumes would be lost: {}\n", join_texts(volumes, ", "));
  }
  if (!foreign.empty()) fmt::print("Would keep: {}\n", join_texts(foreign, ", "));
}

}  // namespace

Status reset(const settings::Settings& settings, bool keep_data, bool dry_run) {
  const config::DataFolder& options = settings.machine;
  const bool is_empty = linux::is_directory(options.data_dir) && ::access(options.data_dir.c_str(), R_OK) == 0 &&
                        linux::list_dir(options.data_dir).empty();
  if (!linux::exists(options.data_dir) || is_empty) {
    fmt::print("There is nothing in {}\n", options.data_dir);
    return {};
  }
  TRY_ASSIGN(const std::vector<std::string> foreign, config::foreign_entries(options.data_dir));
  if (dry_run) {
    describe_reset(options, foreign, keep_data);
    return {};
  }
  TRY_ASSIGN(process::InstanceLock lock, process::InstanceLock::take(options.data_dir));
  // A folder of an earlier release gets its marker, since this removes what it was recognised by. A full disk must not
  // keep it from being reset.
  static_cast<void>(config::claim_data_folder(options.data_dir));
  Status pods = process::step("pods", [&] { return remove_pods(options, given_endpoint(settings)); });
  TRY(process::step("control groups", [&]() -> Status {
    TRY_ASSIGN(linux::Cgroups cgroups, linux::Cgroups::detect());
    std::string cgroup = options.cgroup_root().empty() ? "/kubepods" : options.cgroup_root();
    end_leftovers(options, cgroups, cgroup);
    if (const linux::Cgroups slices = cgroups.through_systemd(); slices.exists(cgroup)) TRY(slices.remove(cgroup));
    return cgroups.remove(cgroup);
  }));
  ingress::Nginx::end_leftover(options.ingress_folder());
  controlplane::EtcdMember::end_leftover(options.etcd_folder());
  if (linux::exists(options.network_folder())) {
    node::NodeNetworkOptions network =
        node::node_network_options(settings.node.value_or(node::NodeSettings{settings.machine}));
    for (std::string& each : node::remembered_networks(options)) network.networks.push_back(std::move(each));
    TRY(process::step("network", [&] { return remove_network(options, network); }));
  }
  TRY(process::step("mounts", [&]() -> Status {
    TRY(node::remove_kubelet_folders(options, keep_data));
    if (keep_data) return unmount_for_pods(options);
    for (const std::string& entry : own_entries(options.data_dir, foreign)) {
      TRY(linux::unmount_under(options.data_dir + "/" + entry));
    }
    return {};
  }));
  if (keep_data) {
    // It tells how the machine was before, which a later start finds out again.
    TRY(linux::remove_tree(options.network_folder()));
    return pods;
  }
  host::remove_disk_note(options);
  TRY(process::step("files", [&] { return remove_files(options.data_dir, foreign); }));
  if (!foreign.empty()) {
    fmt::print("Kept what {} had before Trireme used it: {}\n", options.data_dir, join_texts(foreign, ", "));
  }
  return pods;
}

}  // namespace trireme::machine
