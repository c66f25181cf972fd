#include "takeover/former_node.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <set>

#include "base/task_pool.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "base/word_list.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/images/image_folder.h"
#include "kubelet/node/machine.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/nft.h"
#include "linux/process.h"
#include "linux/route.h"
#include "linux/stop_processes.h"
#include "node/containerd.h"
#include "node/pod_shutdown.h"
#include "node/runtime.h"
#include "node/usual_places.h"
#include "takeover/record_ends.h"

namespace trireme::takeover {
namespace {

constexpr auto kPodsGrace = std::chrono::seconds(30);

/// The names of each image, by its digest.
Result<std::map<std::string, std::vector<std::string>>> images_of(const std::string& endpoint,
                                                                  const std::string& filter = "name") {
  TRY_ASSIGN(const std::string table, kubelet::run_ctr(endpoint, "images", {"list", filter}));
  std::map<std::string, std::vector<std::string>> images;
  for (const std::string_view line : split_list(table, '\n')) {
    const std::vector<std::string_view> columns = split_list(line, ' ');
    if (columns.size() > 2 && columns[2].starts_with("sha256:") && !columns[0].starts_with("sha256:"))
      images[std::string(columns[2])].emplace_back(columns[0]);
  }
  return images;
}

Status copy_image(const std::string& from, const std::string& to, const std::vector<std::string>& names,
                  const std::string& archive, bool is_pinned) {
  std::vector<std::string> words = {"export", archive};
  words.insert(words.end(), names.begin(), names.end());
  TRY(kubelet::run_ctr(from, "images", std::move(words)).status());
  TRY_ASSIGN(const std::vector<std::string> imported, kubelet::containerd_import(to)(archive));
  if (is_pinned) return {};
  for (const std::string& name : imported) TRY(kubelet::unpin_containerd_image(to, name));
  return {};
}

/// containerd also starts with settings that its CRI plugin refuses.
Status check_runs_pods(const std::string& endpoint, const node::NodeSettings& node) {
  const auto runtime = kubelet::cri::grpc_runtime(endpoint);
  Status listed;
  wait_until(
      [&] { return (listed = runtime->list_sandboxes({}).status()).ok() || listed.is(Reason::kMethodNotAllowed); },
      kPodsGrace);
  if (listed.ok()) return {};
  return Status::unavailable(fmt::format(
      "Trireme's containerd cannot run pods, so nothing was stopped: see {}/containerd.log, and the files in {}",
      node.machine.containerd_folder(), node::kUsualDropInFolder));
}

Status start_runtime_and_copy_images(const Former& former, const node::NodeSettings& node) {
  node::Runtime runtime(real_clock());
  TRY(runtime.prepare(node));
  if (former.keeps_runtime || former.runtime_endpoint.empty()) return {};
  TRY(check_runs_pods(runtime.endpoint(), node));
  std::set<std::string> present;
  for (const auto& [digest, names] : images_of(runtime.endpoint()).value_or({}))
    present.insert(names.begin(), names.end());
  const std::string archive = node.machine.takeover_folder() + "/image.tar";
  // k3s pins the images of air-gap archives, which no registry would bring back.
  const auto pinned = images_of(former.runtime_endpoint, R"(labels."io.cri-containerd.pinned"==pinned)").value_or({});
  for (const auto& [digest, names] : images_of(former.runtime_endpoint).value_or({})) {
    if (std::ranges::all_of(names, [&](const std::string& name) { return present.contains(name); })) continue;
    if (const Status copied =
            copy_image(former.runtime_endpoint, runtime.endpoint(), names, archive, pinned.contains(digest));
        !copied.ok())
      fmt::print("Warning: the image {} was not copied, and will be pulled again: {}\n", names.front(),
                 copied.message());
  }
  runtime.stop(/*remove_pods=*/false);
  return linux::remove_tree(archive);
}

/// Stops the chosen running containers at the same time.
Status stop_containers(const std::string& endpoint, std::chrono::seconds grace,
                       const std::function<bool(const kubelet::cri::Container&)>& is_chosen) {
  const auto runtime = kubelet::cri::grpc_runtime(endpoint);
  TRY_ASSIGN(const auto containers, runtime->list_containers({}));
  std::vector<Status> outcomes(containers.size());
  {
    TaskPool stops(TaskPool::kUnlimited);
    for (size_t i = 0; i < containers.size(); ++i) {
      if (containers[i].state == kubelet::cri::ContainerState::kRunning && is_chosen(containers[i]))
        stops.post([&, i] { outcomes[i] = runtime->stop_container(containers[i].id, grace); });
    }
  }
  for (const Status& outcome : outcomes) TRY(outcome);
  return {};
}

std::vector<pid_t> shims_of(std::string_view socket) {
  std::vector<pid_t> shims = linux::all_processes();
  std::erase_if(shims, [&](pid_t pid) {
    const std::vector<std::string> words = linux::command_line_of(pid);
    return words.empty() || !words[0].contains("containerd-shim") || std::ranges::count(words, socket) == 0;
  });
  return shims;
}

/// A Job that cannot notice its signal may still finish within its grace period.
Status shut_down_pods(const std::string& endpoint, const std::vector<api::corev1::Pod>& pods,
                      const std::string& folder) {
  return node::shut_down_pods({.endpoint = endpoint, .kubelet_folder = folder, .pods = pods, .waits_for_deaf = true});
}

Status shut_down_former_pods(const Former& former, const client::Client& cluster) {
  const std::vector<api::corev1::Pod> pods = node::pods_of_node(cluster, former.node_name);
  TRY(shut_down_pods(former.runtime_endpoint, pods, former.kubelet_folder));
  // The node is down by now, so this must not keep it from starting.
  if (const Status recorded = record_ended_pods(former.runtime_endpoint, pods, cluster); !recorded.ok())
    fmt::print("Warning: a pod that has ended may run again: {}\n", recorded.message());
  return {};
}

/// k3s's containerd ends with k3s, and its containers keep running. Started again, it runs their hooks, and knows their
/// images' stop signals.
Status shut_down_k3s_pods(const Former& former, const std::string& socket, const client::Client& cluster,
                          const config::DataFolder& data) {
  const std::string programs = former.k3s_folder + "/data/current/bin";
  const char* path = std::getenv("PATH");
  TRY_ASSIGN(
      linux::ChildProcess containerd,
      linux::ChildProcess::spawn(
          {.arguments = {linux::exists(programs + "/containerd") ? programs + "/containerd" : "containerd",
                         "--config=" + former.k3s_folder + "/agent/etc/containerd/config.toml", "--address=" + socket,
                         "--root=" + former.k3s_folder + "/agent/containerd",
                         "--state=" + socket.substr(0, socket.rfind('/'))},
           .environment = {{"PATH", fmt::format("{0}:{1}:{0}/aux", programs, path != nullptr ? path : "/usr/bin")}},
           .log_file = data.takeover_folder() + "/containerd.log",
           .ends_with_thread = true}));
  // gRPC waits longer after each refused connection.
  wait_until(
      [&] { return !containerd.running() || kubelet::cri::grpc_runtime(former.runtime_endpoint)->version().ok(); },
      kPodsGrace, std::chrono::milliseconds(100));
  if (!containerd.running())
    return Status::unavailable("k3s's containerd has ended; see " + data.takeover_folder() + "/containerd.log");
  Status stopped = shut_down_former_pods(former, cluster);
  containerd.terminate(std::chrono::seconds(5));
  return stopped;
}

void warn_unless_orderly(const Status& stopped) {
  if (!stopped.ok()) fmt::print("Warning: the pods get only SIGTERM and 30 seconds: {}\n", stopped.message());
}

/// What is left without a containerd.
void stop_containers_of_shims(std::string_view socket) {
  const std::vector<pid_t> shims = shims_of(socket);
  linux::ask_to_stop(linux::children_of(shims), kPodsGrace);
  std::vector<pid_t> all = shims;
  for (std::vector<pid_t> next = linux::children_of(shims); !next.empty(); next = linux::children_of(next))
    all.insert(all.begin(), next.begin(), next.end());
  for (const pid_t pid : all) ::kill(pid, SIGKILL);
  for (const pid_t pid : all) linux::terminate_process(pid, Duration::zero());
}

/// Removes the chains with one of these marks in their names, and the rules that name them.
Status remove_iptables_rules(const std::vector<std::string_view>& marks) {
  for (const std::string variant : {"iptables-nft", "ip6tables-nft", "iptables-legacy", "ip6tables-legacy"}) {
    // The legacy program would load its kernel modules.
    const bool is_in_use =
        variant.ends_with("nft") ||
        !linux::read_file(variant.starts_with("ip6") ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names")
             .value_or("")
             .empty();
    const auto save = is_in_use ? linux::find_program(variant + "-save", {"/usr/sbin", "/sbin"}) : std::nullopt;
    const std::string rules = save ? linux::run_program({*save}).value_or("") : "";
    std::vector<std::string_view> lines = split(rules, '\n');
    const auto is_marked = [&](std::string_view line) {
      return std::ranges::any_of(marks, [&](std::string_view mark) { return line.contains(mark); });
    };
    if (std::erase_if(lines, is_marked) == 0) continue;
    TRY(linux::run_program({replace_all(*save, "-save", "-restore")}, {.input = join_texts(lines, "\n")}).status());
  }
  return {};
}

Status remove_nftables_tables(const std::vector<std::string>& names) {
  namespace nft = linux::nft;
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  nft::Batch batch;
  for (const std::string& name : names) {
    for (const nft::Family family : {nft::Family::kIp, nft::Family::kIp6}) batch.destroy_table({family, name});
  }
  return socket.commit(batch);
}

Status remove_former_network(const Former& former) {
  if (former.service.distribution == Distribution::kKubeadm) return {};  // Its kube-proxy keeps running.
  TRY(linux::delete_link("kube-ipvs0"));
  TRY(remove_nftables_tables({"kube-proxy"}));
  if (former.keeps_runtime && !former.has_own_network) return remove_iptables_rules({"KUBE-"});
  TRY(linux::remove_tree("/var/lib/cni/networks"));
  if (!former.has_own_network) return remove_iptables_rules({"KUBE-", "CNI-"});
  for (const char* link : {"cni0", "flannel.1", "flannel-v6.1", "flannel-wg", "flannel-wg-v6"})
    TRY(linux::delete_link(link));
  TRY(remove_nftables_tables({"flannel-ipv4", "flannel-ipv6"}));
  return remove_iptables_rules({"KUBE-", "CNI-", "FLANNEL-"});
}

}  // namespace

void check_room_for_images(const Former& former, const config::DataFolder& data, Report& report) {
  if (former.keeps_runtime || former.runtime_endpoint.empty()) return;
  std::string existing = data.data_dir;
  while (!linux::exists(existing + "/")) existing.resize(existing.rfind('/'));
  const kubelet::FilesystemSpace space = kubelet::filesystem_space(existing + "/");
  const uint64_t needed = linux::tree_usage(former.k3s_folder + "/agent/containerd").bytes;
  // The kubelet evicts pods when a twentieth is left.
  if (space.available_bytes < needed + space.capacity_bytes / 20) {
    report.obstacle("images", fmt::format("their copy needs {:.1f} GB in {}: free some, remove unused ones by `k3s "
                                          "crictl rmi --prune`, or name another --data-dir",
                                          static_cast<double>(needed) / 1e9, data.data_dir));
  }
  if (!images_of(former.runtime_endpoint).ok())
    report.loss("images", "k3s's containerd does not answer, so they are pulled again");
}

void check_runtime_settings(const Former& former, Report& report) {
  if (former.keeps_runtime || former.runtime_endpoint.empty()) return;
  for (const std::string& name : linux::list_dir(node::kUsualDropInFolder)) {
    if (name.ends_with(".toml"))
      report.risk(
          fmt::format("{}/{}", node::kUsualDropInFolder, name),
          "Trireme's containerd imports it, and containerd 1 then replaces each plugin's whole section (docs/node.md)");
  }
}

Status copy_images(const Former& former, const node::NodeSettings& node) {
  if (!former.keeps_runtime) TRY(node::claim_usual_places(node));
  Status copied = start_runtime_and_copy_images(former, node);
  // The service must start its own, because this one has the environment and control group of the user's session.
  stop_own_containerd(node.machine);
  return copied;
}

void stop_own_containerd(const config::DataFolder& data) {
  if (const pid_t containerd = node::running_containerd(data.containerd_folder()))
    linux::terminate_process(containerd, std::chrono::seconds(5));
}

Status stop_control_plane_pods(const Former& former) {
  if (former.service.distribution != Distribution::kKubeadm || !former.is_server) return {};
  const auto is_named = [](std::string_view names) {
    return [names](const kubelet::cri::Container& each) {
      const auto ns = each.labels.find("io.kubernetes.pod.namespace");
      return ns != each.labels.end() && ns->second == "kube-system" && is_among(names, each.name);
    };
  };
  // kube-apiserver would wait a minute for its watches. What it has acknowledged is in etcd.
  TRY(stop_containers(former.runtime_endpoint, std::chrono::seconds(0),
                      is_named("kube-apiserver kube-controller-manager kube-scheduler")));
  return stop_containers(former.runtime_endpoint, kPodsGrace, is_named("etcd"));
}

Status stop_own_pods(const settings::Settings& settings, const std::vector<api::corev1::Pod>& pods) {
  if (!settings.node) return {};
  const std::string& folder = settings.node->kubelet.options.root_dir;
  if (const std::string& shared = settings.node->runtime.endpoint; !shared.empty())
    return shut_down_pods(shared, pods, folder);
  const std::string socket = settings.machine.containerd_folder() + "/containerd.sock";
  if (shims_of(socket).empty()) return {};
  // The service may have taken its containerd along.
  node::Runtime runtime(real_clock());
  Status stopped = runtime.prepare(*settings.node);
  if (stopped.ok()) stopped = shut_down_pods(runtime.endpoint(), pods, folder);
  runtime.stop(/*remove_pods=*/false);
  warn_unless_orderly(stopped);
  if (!stopped.ok()) linux::ask_to_stop(linux::children_of(shims_of(socket)), kPodsGrace);
  return {};
}

Status stop_former_pods(const Former& former, const client::Client& cluster, const config::DataFolder& data) {
  if (former.runtime_endpoint.empty()) return {};
  if (former.keeps_runtime) {
    TRY(shut_down_former_pods(former, cluster));
    // A network plugin whose own pod has stopped may fail to release an address. The kubelet removes such a sandbox
    // later.
    if (const Status removed = node::remove_all_pods(former.runtime_endpoint); !removed.ok())
      fmt::print("Warning: {}\n", removed.message());
  } else {
    const std::string socket = former.runtime_endpoint.substr(former.runtime_endpoint.find("//") + 2);
    if (!shims_of(socket).empty()) warn_unless_orderly(shut_down_k3s_pods(former, socket, cluster, data));
    stop_containers_of_shims(socket);
    TRY(linux::unmount_under("/run/k3s"));
    for (const std::string& name : linux::list_dir("/run/netns")) {
      if (!name.starts_with("cni-")) continue;
      TRY(linux::unmount("/run/netns/" + name));
      TRY(linux::remove_tree("/run/netns/" + name));
    }
  }
  for (const char* name : {"/pods", "/plugins"}) TRY(linux::unmount_under(former.kubelet_folder + name));
  return remove_former_network(former);
}

}  // namespace trireme::takeover
