#include "cluster/operations.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "base/text.h"
#include "cluster/access.h"
#include "cluster/boot_unit.h"
#include "cluster/keeper.h"
#include "cluster/kind_config.h"
#include "cluster/node_command.h"
#include "cluster/node_root.h"
#include "cluster/owner.h"
#include "cluster/preflight.h"
#include "cluster/startup.h"
#include "config/machine.h"
#include "host/account.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

Status check_may_move(const Spec& spec) {
  if (spec.origin_network.empty() || !spec.is_on("etcd")) return {};
  return Status::bad_request(
      "the members of etcd cannot change their addresses: a snapshot with several servers needs its own cluster's "
      "network, so delete that cluster first");
}

/// For commands that discard the nodes' state. Only what pods write to mounted folders outlives them.
Ending ending_before_discard(const Spec& spec) {
  return std::ranges::all_of(spec.all_mounts(), &Mount::is_read_only) ? Ending::kKill : Ending::kGraceful;
}

/// The caller holds the lock of the cluster.
Status remove_cluster(const Folder& folder, bool keeps_logs) {
  // A full disk must not prevent the removal.
  if (!linux::exists(folder.unfinished_file())) static_cast<void>(linux::write_file(folder.unfinished_file(), ""));
  if (Access::of(folder.name).owner()) update_access(folder);
  TRY(set_start_at_boot(folder, false));
  const Spec spec = folder.last_spec();
  TRY_ASSIGN(const auto no_keeper, end_keeper(folder, ending_before_discard(spec)));
  if (keeps_logs && ::rename(folder.logs_folder().c_str(), folder.failed_logs_folder().c_str()) == 0)
    static_cast<void>(record_owner_of_logs(folder, spec.kubeconfig_owner));
  // From here on a keeper fails at its start. A repeated removal still needs the spec, for the name of the context.
  ::rename(folder.state().spec_file().c_str(), folder.unfinished_file().c_str());
  // The marker goes last, so that an interrupted removal can be repeated.
  for (const std::string& name : linux::list_dir(folder.path)) {
    const std::string path = folder.path + "/" + name;
    if (path != folder.marker_file() && path != folder.unfinished_file()) TRY(linux::remove_tree(path));
  }
  TRY(remove_access(folder));
  return linux::remove_tree(folder.path);
}

/// Checks the spec, and records it, so that no other cluster takes its name, ports or network.
Result<Descriptor> register_cluster(const Folder& folder, Spec& spec) {
  TRY(check_host(spec));
  TRY_ASSIGN(const Ranges ranges, check_settings(spec));
  TRY(check_disk_space());
  TRY_ASSIGN(const Descriptor all, lock_all_clusters());
  if (!linux::list_dir(folder.path).empty()) return folder.exists_already();
  TRY(complete_spec(spec, ranges));
  TRY(check_may_move(spec));
  TRY(linux::remove_tree(folder.failed_logs_folder()));
  TRY(linux::make_dirs(folder.path, 0700));
  TRY(linux::write_file(folder.marker_file(), ""));
  TRY_ASSIGN(Descriptor lock, folder.lock());
  TRY(linux::write_file(folder.unfinished_file(), ""));
  TRY(linux::make_dirs(folder.state().path, 0700));
  TRY(folder.state().write_spec(spec));
  update_access(folder);
  return lock;
}

/// A new folder is the user's if the user may create it.
Status make_missing_mounts(const Spec& spec) {
  for (const Mount& mount : spec.all_mounts()) {
    const auto make = [&] { return linux::make_dirs(mount.host_path); };
    if (!linux::exists(mount.host_path) && !host::Account::of(spec.kubeconfig_owner).with_file_rights(make).ok())
      TRY(make());
  }
  return {};
}

/// "node-4" after "node-3", and "kind-worker3" in a cluster with kind's names.
std::string next_node_name(Spec& spec, int number, bool is_server) {
  const std::string& first = spec.nodes.front().name;
  const size_t role = first.rfind("-control-plane");
  if (role == std::string::npos) return fmt::format("node-{}", number);
  const std::string stem = first.substr(0, role) + (is_server ? "-control-plane" : "-worker");
  std::string name = stem;
  for (int count = 2; spec.find_node(name).ok(); ++count) name = stem + std::to_string(count);
  return name;
}

}  // namespace

Result<Spec> spec_of_clone(const Snapshot& snapshot) {
  TRY_ASSIGN(Spec spec, snapshot.state.read_spec());
  spec.origin_network = std::exchange(spec.network, {});
  spec.api = {.node_port = kNodeApiPort};
  spec.ports.clear();
  spec.saved_from.clear();
  std::erase(spec.host_ports, std::exchange(spec.registry_port, 0));
  return spec;
}

Result<std::vector<std::string>> enter_node(const Folder& folder, const NodeSpec& node) {
  const pid_t pid = folder.node_pid(node);
  if (pid == 0) return Status::not_found(node.name + " does not run");
  return std::vector<std::string>{"nsenter",  fmt::format("--target={}", pid),
                                  "--mount",  "--net",
                                  "--uts",    "--ipc",
                                  "--cgroup", fmt::format("--pid=/proc/{}/ns/pid_for_children", pid),
                                  "--"};
}

Result<Cluster> Cluster::create(const Folder& folder, Spec spec, const std::optional<Snapshot>& origin, bool retains) {
  TRY_ASSIGN(Descriptor lock, register_cluster(folder, spec));
  Cluster cluster(folder, std::move(lock), std::move(spec));
  const auto build = [&]() -> Status {
    TRY(make_missing_mounts(cluster.spec_));
    if (origin) {
      TRY_ASSIGN(const Descriptor snapshots, lock_snapshots(Sharing::kShared));
      TRY(copy_state(origin->state, folder.state(), cluster.spec_));
    }
    TRY(start_nodes(folder, cluster.spec_));
    if (!origin && cluster.spec_.context == kind_context(folder.name)) TRY(add_standard_class(folder, cluster.spec_));
    TRY(set_start_at_boot(folder, true));
    return linux::remove_tree(folder.unfinished_file());
  };
  const Status built = build();
  if (built.ok() || retains) update_access(folder);
  if (built.ok()) return cluster;
  if (retains) return built;
  if (const Status removed = remove_cluster(folder, /*keeps_logs=*/true); !removed.ok())
    fmt::print(stderr, "Warning: {}\n", removed.message());
  return built;
}

Result<Cluster> Cluster::open(const std::string& name, Sharing sharing) {
  TRY_ASSIGN(Folder folder, Folder::find(name));
  TRY_ASSIGN(Descriptor lock, folder.lock(sharing));
  if (linux::exists(folder.unfinished_file())) return unfinished_cluster(name);
  TRY_ASSIGN(Spec spec, folder.state().read_spec());
  return Cluster(std::move(folder), std::move(lock), std::move(spec));
}

Result<Spec> Cluster::remove(const Folder& folder, bool keeps_logs) {
  TRY_ASSIGN(const Descriptor lock, folder.lock());
  Spec spec = folder.last_spec();
  TRY(remove_cluster(folder, keeps_logs));
  return spec;
}

Status Cluster::check_running() const {
  if (spec_.no_node)
    return Status::bad_request(fmt::format("the cluster \"{}\" was made with --no-node", folder_.name));
  return folder_.keeper_pid() != 0 ? Status() : stopped_cluster(folder_.name);
}

Status Cluster::check_may_start(const Spec& spec) const {
  TRY(check_host(spec));
  TRY(check_mounts_exist(folder_.name, spec));
  if (folder_.keeper_pid() == 0) TRY(check_ports_are_unused(folder_, spec));
  return check_disk_space();
}

Status Cluster::start() {
  TRY(check_may_start(spec_));
  return start_checked();
}

Status Cluster::start_checked() {
  const bool was_stopped = folder_.keeper_pid() == 0;
  if (const Status started = start_nodes(folder_, spec_); !started.ok()) {
    if (was_stopped) static_cast<void>(end_keeper(folder_, Ending::kGraceful));
    return started;
  }
  return set_start_at_boot(folder_, true);
}

Status Cluster::stop() {
  TRY(set_start_at_boot(folder_, false));
  return stop_nodes(folder_, spec_);
}

Status Cluster::store_settings(Spec spec, const std::optional<ProxyVariables>& proxy) {
  if (proxy) TRY(store_proxy(folder_, *proxy));
  TRY(folder_.state().write_spec(spec));
  spec_ = std::move(spec);
  return {};
}

Status Cluster::change(const SettingChange& change, const std::optional<ProxyVariables>& proxy) {
  TRY_ASSIGN(Spec spec, changed_spec(spec_, change));
  add_loopback_services(spec);
  TRY_ASSIGN(const Ranges ranges, check_settings(spec));
  if (!spec.no_node && config::range_texts(ranges.pods) != spec.pod_ranges)
    return Status::bad_request("the range of pods cannot change; create a new cluster with it");
  if (folder_.keeper_pid() == 0) return store_settings(std::move(spec), proxy);
  const Spec former = spec_;
  TRY_ASSIGN(const ProxyVariables former_proxy, stored_proxy(folder_));
  if (spec.to_json() == former.to_json() && proxy.value_or(former_proxy) == former_proxy) return {};
  TRY(check_may_start(spec));
  if (::isatty(STDERR_FILENO) != 0)
    fmt::print(stderr, "Restarting the nodes. If you interrupt this, run `trireme cluster start` afterwards.\n");
  TRY(stop_nodes(folder_, former));
  Status changed = store_settings(std::move(spec), proxy);
  if (changed.ok()) changed = start_checked();
  if (changed.ok()) return {};
  Status restored = store_settings(former, former_proxy);
  if (restored.ok()) restored = start_checked();
  return {changed.reason(),
          fmt::format("{}\n{}", changed.message(),
                      restored.ok()
                          ? "The cluster runs with its former settings"
                          : "The cluster is stopped, because its former settings failed too: " + restored.message())};
}

Result<std::string> Cluster::add_node(bool is_server, std::vector<std::string> settings) {
  TRY(check_running());
  TRY(check_may_start(spec_));
  if (is_server && !spec_.is_on("etcd"))
    return Status::bad_request("a further server needs a cluster that was made with --servers or --set etcd=true");
  int number = 2;
  while (std::ranges::count(spec_.nodes, number, &NodeSpec::number) > 0) ++number;
  if (number > kMostNodes) return Status::bad_request(fmt::format("a cluster has at most {} nodes", kMostNodes));
  std::string name = next_node_name(spec_, number, is_server);
  spec_.nodes.push_back({.name = name, .number = number, .is_server = is_server, .settings = std::move(settings)});
  TRY(check_settings(spec_).status());
  TRY(linux::remove_tree(folder_.state().node_root(spec_.nodes.back())));  // Of an interrupted removal.
  TRY(folder_.state().write_spec(spec_));
  const Status started = start_nodes(folder_, spec_);
  if (started.ok()) return name;
  static_cast<void>(discard_node(name));
  return started;
}

Status Cluster::set_node_stopped(const std::string& name, bool is_stopped) {
  TRY(check_running());
  TRY_ASSIGN(NodeSpec * node, spec_.find_node(name));
  if (!is_stopped) TRY(check_may_start(spec_));
  node->is_stopped = is_stopped;
  TRY(folder_.state().write_spec(spec_));
  return is_stopped ? apply_spec(folder_) : start_nodes(folder_, spec_);
}

Status Cluster::discard_node(const std::string& name) {
  TRY_ASSIGN(const NodeSpec* node, spec_.find_node(name));
  const std::string root = folder_.state().node_root(*node);
  std::erase_if(spec_.nodes, [&](const NodeSpec& each) { return each.name == name; });
  std::erase_if(spec_.ports, [&](const Port& port) { return port.node == name; });
  TRY(folder_.state().write_spec(spec_));
  TRY(apply_spec(folder_));
  TRY(linux::remove_tree(root));
  TRY(linux::remove_tree(folder_.log_file(name)));
  return delete_node_object(folder_, spec_, name);
}

/// A running server leaves by itself, which keeps the quorum of two. Another server removes a stopped one.
Status Cluster::leave_etcd(const NodeSpec& server) {
  const auto other = std::ranges::find_if(spec_.nodes, [&](const NodeSpec& each) {
    return each.is_server && !each.is_stopped && each.name != server.name;
  });
  if (other == spec_.nodes.end()) return Status::bad_request(fmt::format("no other server than {} runs", server.name));
  const NodeSpec& acting = server.is_stopped ? *other : server;
  TRY_ASSIGN(std::vector<std::string> words, enter_node(folder_, acting));
  words.insert(words.end(), {kNodeProgram, "server", server.is_stopped ? "remove" : "leave"});
  if (server.is_stopped) words.push_back(server.name);
  words.push_back("--node-ip=" + spec_.node_addresses(acting.number).at(0).to_string());
  return linux::run_program(words, {.quote_arguments = false}).status();
}

Status Cluster::remove_nodes(const std::vector<std::string>& names) {
  TRY(check_running());
  for (const std::string& name : names) TRY(spec_.find_node(name).status());
  const auto serves_on = [&](const NodeSpec& node) {
    return node.is_server && !node.is_stopped && std::ranges::count(names, node.name) == 0;
  };
  if (std::ranges::none_of(spec_.nodes, serves_on))
    return Status::bad_request(fmt::format("no other server than {} runs", join_texts(names, ", ")));
  TRY(check_disk_space());
  for (const std::string& name : names) {
    const auto node = spec_.find_node(name);
    if (!node.ok()) continue;  // It was named twice.
    if ((*node)->is_server) TRY(leave_etcd(**node));
    TRY(discard_node(name));
  }
  return {};
}

Result<std::vector<Port>> Cluster::publish(std::vector<Port> ports) {
  TRY(check_running());
  Spec spec = spec_;
  {
    TRY_ASSIGN(const Descriptor all, lock_all_clusters());
    for (Port& port : ports) {
      if (!port.node.empty()) TRY(spec.find_node(port.node).status());
      TRY(claim_port(port, spec));
      spec.ports.push_back(port);
    }
    TRY(folder_.state().write_spec(spec));
  }
  if (const Status applied = apply_spec(folder_); !applied.ok()) {
    if (folder_.state().write_spec(spec_).ok()) static_cast<void>(apply_spec(folder_));
    return applied;
  }
  spec_ = std::move(spec);
  return ports;
}

Status Cluster::unpublish(const std::vector<uint16_t>& host_ports) {
  for (const uint16_t number : host_ports) {
    if (std::erase_if(spec_.ports, [&](const Port& port) { return port.host_port == number; }) == 0)
      return Status::not_found(fmt::format("the cluster has not published the port {}", number));
  }
  TRY(folder_.state().write_spec(spec_));
  return folder_.keeper_pid() == 0 ? Status() : apply_spec(folder_);
}

Status Cluster::check_owns(const Snapshot& snapshot, std::string_view remedy) const {
  if (!linux::exists(snapshot.state.spec_file())) return {};
  TRY_ASSIGN(const Spec saved, snapshot.state.read_spec());
  // The caller counts, and not the cluster's owner, because --name also reaches another user's cluster.
  if (!caller_acts_for(saved.kubeconfig_owner))
    return {Reason::kConflict, fmt::format("the snapshot \"{}\" belongs to the user {}; {}", snapshot.name,
                                           user_name(saved.kubeconfig_owner), remedy)};
  const bool has_name = !saved.saved_from.empty();
  if (has_name ? saved.saved_from == folder_.name : saved.context == spec_.context) return {};
  return {Reason::kConflict, fmt::format("the snapshot \"{}\" is of the cluster {}\"{}\", not of \"{}\"; {}",
                                         snapshot.name, has_name ? "" : "with the context ",
                                         has_name ? saved.saved_from : saved.context, folder_.name, remedy)};
}

Status Cluster::save(const Snapshot& snapshot) {
  std::string remedy = "choose another name";
  if (caller_acts_for(snapshot.state.read_spec().value_or(spec_).kubeconfig_owner))
    remedy += fmt::format(", or run `trireme cluster delete-snapshot {}`", snapshot.name);
  TRY(check_owns(snapshot, remedy));
  const bool was_running = folder_.keeper_pid() != 0;
  TRY(was_running ? check_may_start(spec_) : check_disk_space());
  TRY(stop_nodes(folder_, spec_));
  const auto copy = [&]() -> Status {
    TRY_ASSIGN(const Descriptor snapshots, lock_snapshots(Sharing::kExclusive));
    TRY(check_owns(snapshot, remedy));  // Another cluster may have taken the name during the stop.
    Spec spec = spec_;
    spec.saved_from = folder_.name;
    return copy_state(folder_.state(), snapshot.state, spec);
  };
  Status saved = copy();
  if (saved.ok()) saved = linux::sync_file_system(snapshot.state.path);
  const Status started = was_running ? start_checked() : Status();
  return saved.ok() ? started : saved;
}

Status Cluster::reset(const Snapshot& snapshot) {
  TRY_ASSIGN(Descriptor snapshots, lock_snapshots(Sharing::kShared));
  TRY_ASSIGN(Spec saved, snapshot.state.read_spec());
  if (saved.no_node != spec_.no_node)
    return Status::bad_request("of the cluster and the snapshot, only one was made with --no-node");
  Spec spec = spec_;
  spec.nodes = saved.nodes;
  spec.settings = saved.settings;
  spec.kubelet_config = saved.kubelet_config;
  spec.registry_config = saved.registry_config;
  spec.mounts = saved.mounts;
  spec.pod_ranges = saved.pod_ranges;
  spec.origin_network = saved.network == spec.network ? saved.origin_network : saved.network;
  std::erase_if(spec.ports, [&](const Port& port) { return !port.node.empty() && !saved.find_node(port.node).ok(); });
  TRY(check_may_start(spec));
  TRY(check_may_move(spec));
  const bool was_running = folder_.keeper_pid() != 0;
  TRY(end_keeper(folder_, ending_before_discard(spec_)).status());
  const Status copied = copy_state(snapshot.state, folder_.state(), spec);
  snapshots = Descriptor();
  if (copied.ok()) spec_ = std::move(spec);
  // A failed copy has left the former state.
  const Status started = copied.ok() || was_running ? start_checked() : Status();
  return copied.ok() ? started : copied;
}

}  // namespace trireme::cluster
