#include "operations/reset/reset.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>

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
#include "linux/stop_processes.h"
#include "node/containerd.h"
#include "node/containerd_damage.h"
#include "node/dns.h"
#include "node/dns_fallback.h"
#include "node/host_ports.h"
#include "node/kubelet_setup.h"
#include "node/network.h"
#include "node/node.h"
#include "node/node_lock.h"
#include "node/overlay.h"
#include "node/pod_shutdown.h"
#include "node/usual_places.h"
#include "policy/kernel_table.h"
#include "process/instance_lock.h"
#include "proxy/proxy.h"
#include "settings/resolve.h"

namespace trireme::operations {
namespace {

constexpr auto kContainerdTimeout = std::chrono::seconds(30);
constexpr Seconds kGraceWithoutRuntime{30};

/// The runtime that the settings name, or the flags of a join; empty for the node's own containerd.
std::string given_endpoint(const settings::Settings& settings) {
  if (settings.node && !settings.node->runtime.endpoint.empty()) return settings.node->runtime.endpoint;
  settings::Input joined(settings::Role::kJoin, "");
  const auto membership = join::read_membership(settings.machine.membership_file());
  if (!membership.ok() || !joined.flags().parse(membership->flags).ok()) return {};
  return settings::resolve(joined, {}, {}).settings.node.value_or(node::NodeSettings()).runtime.endpoint;
}

/// For containers that their runtime cannot stop.
void signal_containers(const config::DataFolder& data, std::optional<Seconds> max_grace) {
  if (const std::vector<pid_t> shims = node::running_shims(data.containerd_folder()); !shims.empty())
    linux::ask_to_stop(linux::children_of(shims), max_grace.value_or(kGraceWithoutRuntime));
}

Status stop_and_remove_pods(const config::DataFolder& data, const std::string& endpoint,
                            std::optional<Seconds> max_grace) {
  node::PodShutdown shutdown{endpoint, node::last_kubelet_root(data)};
  if (max_grace) shutdown.max_grace = *max_grace;
  if (Status stopped = max_grace == Seconds(0) ? Status() : node::shut_down_pods(shutdown); !stopped.ok()) {
    if (stopped.is(Reason::kTimeout) || stopped.is(Reason::kServiceUnavailable)) return stopped;
    fmt::print("Warning: not all pods have stopped in order: {}\n", stopped.message());
    signal_containers(data, max_grace);
  }
  return node::remove_all_pods(endpoint);
}

/// Removes the pods through containerd, so that sandboxes, addresses and port rules are undone by those who made them.
Status remove_pods(const config::DataFolder& options, const std::string& endpoint, std::optional<Seconds> max_grace) {
  if (!endpoint.empty()) return stop_and_remove_pods(options, endpoint, max_grace);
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
  if (status.ok()) status = stop_and_remove_pods(options, containerd->endpoint(), max_grace);
  if (status.ok()) containerd->stop();
  return status;
}

/// Whether `failure` is only the lack of an answer from a runtime that may still stop its pods in order.
bool is_runtime_silent(const config::DataFolder& data, const Status& failure) {
  const std::string folder = data.containerd_folder();
  if (node::has_damaged_database(folder)) return false;
  return failure.is(Reason::kTimeout) ||
         (failure.is(Reason::kServiceUnavailable) && node::running_containerd(folder) != 0 &&
          !node::running_shims(folder).empty());
}

Status remove_network(const settings::Settings& settings) {
  const config::DataFolder& options = settings.machine;
  node::NodeNetworkOptions network =
      node::node_network_options(settings.node.value_or(node::NodeSettings{settings.machine}));
  for (std::string& each : node::remembered_networks(options)) network.networks.push_back(std::move(each));
  const auto lock = node::NodeLock::take();
  if (lock.status().is(Reason::kConflict)) {
    fmt::print("  Another node runs on this machine, so its rules, routes and kernel settings stay\n");
    node::DnsFallback::end(options.dns_folder());
    TRY(node::release_usual_places(options));
    return linux::delete_link(network.bridge);
  }
  TRY(node::withdraw_announced_addresses(options));
  TRY(proxy::remove_proxy_rules());
  TRY(node::remove_node_dns(options.dns_folder()));
  TRY(node::remove_node_overlay(options));
  TRY(node::release_usual_places(options));
  TRY(node::remove_node_network(network));
  TRY(node::remove_host_port_rules());
  return policy::remove_kernel_table();
}

/// The node's own containerd, which still runs if the settings have named another one since, and its shims.
std::vector<pid_t> runtime_processes(const config::DataFolder& data) {
  std::vector<pid_t> processes = node::running_shims(data.containerd_folder());
  if (const pid_t own = node::running_containerd(data.containerd_folder())) processes.insert(processes.begin(), own);
  return processes;
}

/// Ends what the runtime did not: shims that their containerd knows nothing of any more, and processes still in the
/// cluster's control groups. A crash in the middle of a removal can leave both.
void end_leftovers(const config::DataFolder& options, const linux::Cgroups& cgroups, const std::string& cgroup) {
  for (const pid_t pid : runtime_processes(options)) linux::terminate_process(pid, std::chrono::seconds(1));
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

std::string summarize_reset(const config::DataFolder& data, const std::vector<std::string>& foreign, bool keep_data) {
  std::string text =
      fmt::format("Would end the pods of {}, and remove their control groups, network and mounts\n", data.data_dir);
  if (keep_data) return text;
  text += fmt::format("Would delete from it: {}\n", join_texts(own_entries(data.data_dir, foreign), ", "));
  if (const std::vector<std::string> volumes = linux::list_dir(data.local_path_folder()); !volumes.empty())
    text += fmt::format("The data of these volumes would be lost: {}\n", join_texts(volumes, ", "));
  return foreign.empty() ? text : text + fmt::format("Would keep: {}\n", join_texts(foreign, ", "));
}

Status remove_processes(const config::DataFolder& data) {
  TRY_ASSIGN(linux::Cgroups cgroups, linux::Cgroups::detect());
  const std::string cgroup = data.cgroup_root().empty() ? "/kubepods" : data.cgroup_root();
  end_leftovers(data, cgroups, cgroup);
  if (const linux::Cgroups slices = cgroups.through_systemd(); slices.exists(cgroup)) TRY(slices.remove(cgroup));
  TRY(cgroups.remove(cgroup));
  ingress::Nginx::end_leftover(data.ingress_folder());
  controlplane::EtcdMember::end_leftover(data.etcd_folder());
  return {};
}

Status remove_mounts(const config::DataFolder& data, const std::vector<std::string>& foreign, bool keep_data) {
  TRY(node::remove_kubelet_folders(data, keep_data));
  if (keep_data) return unmount_for_pods(data);
  for (const std::string& entry : own_entries(data.data_dir, foreign))
    TRY(linux::unmount_under(fmt::format("{}/{}", data.data_dir, entry)));
  return {};
}

Status verify_reset(const config::DataFolder& data, const std::vector<std::string>& foreign, bool keep_data) {
  if (const std::vector<pid_t> left = runtime_processes(data); !left.empty())
    return Status::internal(
        fmt::format("process {} of the runtime does not end: reboot, and repeat the command", left.front()));
  const std::vector<std::string> entries = own_entries(data.data_dir, foreign);
  if (keep_data || entries.empty()) return {};
  return Status::internal(fmt::format("{} still has {}", data.data_dir, join_texts(entries, ", ")));
}

}  // namespace

Status reset(const Runner& runner, const settings::Settings& settings, bool keep_data,
             std::optional<Seconds> max_grace) {
  const config::DataFolder& data = runner.host.data;
  const bool is_empty = linux::is_directory(data.data_dir) && ::access(data.data_dir.c_str(), R_OK) == 0 &&
                        linux::list_dir(data.data_dir).empty();
  if (!linux::exists(data.data_dir) || is_empty) {
    fmt::print("There is nothing in {}\n", data.data_dir);
    return {};
  }
  TRY_ASSIGN(const std::vector<std::string> foreign, config::foreign_entries(data.data_dir));
  std::optional<process::InstanceLock> lock;
  if (!runner.dry_run) {
    TRY_ASSIGN(process::InstanceLock taken, process::InstanceLock::take(data.data_dir));
    lock.emplace(std::move(taken));
    // A folder of an earlier release gets its marker, since this removes what it was recognised by. A full disk must
    // not keep it from being reset.
    static_cast<void>(config::claim_data_folder(data.data_dir));
  }
  Status pods;  // Reported last, because the next step ends the processes of a runtime that fails.
  Plan plan{.command = "trireme reset",
            .summary = summarize_reset(data, foreign, keep_data),
            .verify = [&] { return verify_reset(data, foreign, keep_data); },
            .progress = Progress::kAlwaysTimed};
  plan.steps.push_back({"pods", [&] {
                          pods = remove_pods(data, given_endpoint(settings), max_grace);
                          if (!max_grace && is_runtime_silent(data, pods)) {
                            return Status::timeout(
                                fmt::format("the container runtime does not answer, so the pods were not killed: {}. "
                                            "Repeat the command later, or with --grace-period=SECONDS",
                                            pods.message()));
                          }
                          if (!pods.ok()) signal_containers(data, max_grace);
                          // Such a containerd knows no pods, and its next start replaces the database.
                          if (node::has_damaged_database(data.containerd_folder())) pods = {};
                          return Status();
                        }});
  plan.steps.push_back({"control groups", [&] { return remove_processes(data); }});
  if (linux::exists(data.network_folder())) plan.steps.push_back({"network", [&] { return remove_network(settings); }});
  plan.steps.push_back({"mounts", [&] { return remove_mounts(data, foreign, keep_data); }});
  plan.steps.push_back({keep_data ? "" : "files", [&] {
                          // The network's folder tells how the machine was before, which a later start finds out again.
                          if (keep_data) return linux::remove_tree(data.network_folder());
                          host::remove_disk_note(data);
                          return remove_files(data.data_dir, foreign);
                        }});
  TRY(runner.run(std::move(plan)));
  if (!runner.dry_run && !keep_data && !foreign.empty())
    fmt::print("Kept what {} had before Trireme used it: {}\n", data.data_dir, join_texts(foreign, ", "));
  return pods;
}

}  // namespace trireme::operations
