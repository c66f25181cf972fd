#include "kubelet/server/stats.h"

#include <fmt/format.h>

#include "api/pod_resources.h"
#include "kubelet/cri/labels.h"
#include "kubelet/node/machine.h"
#include "kubelet/server/network_usage.h"
#include "kubelet/server/swap_usage.h"
#include "kubelet/spec/resources.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

using api::Value;

Value count_value(uint64_t value) { return Value(static_cast<int64_t>(value)); }

/// Nothing is added for a file system that could not be read.
void add_space(const FilesystemSpace& space, Value& value) {
  if (space.capacity_bytes == 0) return;
  value["availableBytes"] = count_value(space.available_bytes);
  value["capacityBytes"] = count_value(space.capacity_bytes);
  value["inodesFree"] = count_value(space.inodes_free);
  value["inodes"] = count_value(space.inodes);
}

Value filesystem_value(const FilesystemSpace& space, const std::string& time) {
  Value value;
  value["time"] = time;
  add_space(space, value);
  value["usedBytes"] = count_value(space.capacity_bytes - std::min(space.available_bytes, space.capacity_bytes));
  value["inodesUsed"] = count_value(space.inodes - std::min(space.inodes_free, space.inodes));
  return value;
}

/// `limit` is 0 for a group without one, which has no "availableBytes".
Value memory_value(const linux::CgroupUsage& usage, uint64_t limit, const std::string& time) {
  Value value;
  value["time"] = time;
  if (limit > 0) value["availableBytes"] = count_value(limit - std::min(usage.memory_working_set_bytes, limit));
  value["usageBytes"] = count_value(usage.memory_usage_bytes);
  value["workingSetBytes"] = count_value(usage.memory_working_set_bytes);
  value["rssBytes"] = count_value(usage.memory_rss_bytes);
  value["pageFaults"] = count_value(usage.page_faults);
  value["majorPageFaults"] = count_value(usage.major_page_faults);
  return value;
}

Value network_value(const NetworkUsage& network, const std::string& time) {
  Value value = Value::Map{{"name", ""}};
  Value::Array interfaces;
  for (const auto& [name, usage] : network) {
    interfaces.emplace_back(Value::Map{{"name", name},
                                       {"rxBytes", count_value(usage.received.bytes)},
                                       {"rxErrors", count_value(usage.received.errors)},
                                       {"txBytes", count_value(usage.sent.bytes)},
                                       {"txErrors", count_value(usage.sent.errors)}});
    if (name == "eth0") value = interfaces.back();  // Upstream repeats this one at the top.
  }
  value["time"] = time;
  value["interfaces"] = std::move(interfaces);
  return value;
}

Value volume_value(const VolumeUsage& usage, const std::string& ns, const std::string& time) {
  Value value = filesystem_value({usage.capacity_bytes, usage.available_bytes, usage.inodes, usage.inodes_free}, time);
  value["name"] = usage.name;
  value["usedBytes"] = count_value(usage.used_bytes);
  value["inodesUsed"] = count_value(usage.inodes_used);
  if (!usage.claim.empty()) value["pvcRef"] = Value::Map{{"name", usage.claim}, {"namespace", ns}};
  if (usage.problem) value["volumeHealthStats"]["abnormal"] = !usage.problem->empty();
  return value;
}

Value swap_value(uint64_t used_bytes, const std::string& time) {
  return Value::Map{{"time", time}, {"swapUsageBytes", count_value(used_bytes)}};
}

void add_pressure(const linux::Cgroups& cgroups, const std::string& group, const std::string& time, Value& entry) {
  const auto stall_value = [](const linux::Pressure::Stall& stall) {
    return Value(Value::Map{{"total", count_value(stall.total_us)},
                            {"avg10", Value(stall.avg10)},
                            {"avg60", Value(stall.avg60)},
                            {"avg300", Value(stall.avg300)}});
  };
  for (const std::string_view resource : {"cpu", "memory", "io"}) {
    const auto pressure = cgroups.pressure(group, resource);
    if (!pressure) continue;
    Value& stats = entry[resource];
    if (stats.is_null()) stats["time"] = time;
    stats["psi"] = Value::Map{{"some", stall_value(pressure->some)}, {"full", stall_value(pressure->full)}};
  }
}

/// The processes of the kubelet and of its runtime. Their control group would not tell them apart.
std::map<std::string, linux::ProcessUsage> daemon_usage(std::string_view runtime_endpoint) {
  constexpr std::string_view kScheme = "unix://";
  std::map<std::string, linux::ProcessUsage> daemons;
  if (auto own = linux::process_usage("/proc/self"); own.ok()) daemons.emplace("kubelet", std::move(*own));
  if (runtime_endpoint.starts_with(kScheme)) runtime_endpoint.remove_prefix(kScheme.size());
  // With socket activation, process 1 has opened the socket.
  const pid_t pid = linux::listening_process(std::string(runtime_endpoint)).value_or(0);
  if (pid <= 1) return daemons;
  if (auto runtime = linux::process_usage(fmt::format("/proc/{}", pid)); runtime.ok())
    daemons.emplace("runtime", std::move(*runtime));
  return daemons;
}

}  // namespace

void StatsProvider::add_pod_details(const api::corev1::Pod& pod, const Disks& disks, const std::string& time,
                                    Value& entry) const {
  add_file_systems(pod, disks, entry);
  if (node_.cgroups)
    entry["network"] =
        network_value(pod_network_usage(*node_.cgroups, pod_cgroup(node_.options.cgroup_root, pod)), time);
  Value::Array volumes;
  for (const VolumeUsage& usage : node_.volumes.usage(pod, false))
    volumes.push_back(volume_value(usage, pod.metadata.namespace_, time));
  if (!volumes.empty()) entry["volume"] = std::move(volumes);
}

Result<StatsProvider::Look> StatsProvider::look() {
  Look out;
  TRY_ASSIGN(out.containers, node_.runtime->container_stats({}));
  out.pods = pods_.pods();
  auto measured = [&](const std::string& key, uint64_t cpu_nanoseconds, Duration at) {
    if (!meters_.look(key, cpu_nanoseconds, at, node_.clock->monotonic())) out.all_rates = false;
  };
  for (const cri::ContainerStats& stats : out.containers) {
    measured(stats.id, stats.cpu_usage_nanoseconds, Duration(stats.timestamp));
  }
  if (node_.cgroups) {
    const auto now = [&] { return node_.clock->monotonic(); };
    if (auto usage = node_.cgroups->usage("/"); usage.ok()) {
      measured("/", usage->cpu_nanoseconds, now());
      out.node = *usage;
    }
    if (auto usage = node_.cgroups->usage(qos_cgroup(node_.options.cgroup_root, QosClass::kGuaranteed)); usage.ok()) {
      measured("pods", usage->cpu_nanoseconds, now());
      out.all_pods = *usage;
    }
    out.daemons = daemon_usage(node_.options.container_runtime_endpoint);
    for (const auto& [name, daemon] : out.daemons) measured(name, daemon.usage.cpu_nanoseconds, now());
    for (const api::corev1::Pod& pod : out.pods) {
      auto usage = node_.cgroups->usage(pod_cgroup(node_.options.cgroup_root, pod));
      if (!usage.ok()) continue;
      measured(pod.metadata.uid, usage->cpu_nanoseconds, now());
      out.pod_groups.emplace(pod.metadata.uid, *usage);
    }
  }
  meters_.forget_unseen(node_.clock->monotonic());
  return out;
}

Value StatsProvider::cpu_value(const std::string& key, uint64_t cpu_nanoseconds, const std::string& time) const {
  Value value;
  value["time"] = time;
  value["usageCoreNanoSeconds"] = count_value(cpu_nanoseconds);
  if (const auto rate = meters_.rate(key)) {
    value["usageNanoCores"] = count_value(rate->nano_cores);
    value["usageWindow"] = api::GoDuration(rate->window).to_string();
  }
  return value;
}

Value StatsProvider::container_value(const cri::ContainerStats& stats) const {
  Value container;
  container["name"] = stats.name;
  const std::string time = api::Time(wall_time(stats.timestamp)).to_string();
  container["cpu"] = cpu_value(stats.id, stats.cpu_usage_nanoseconds, time);
  container["memory"]["time"] = time;
  container["memory"]["workingSetBytes"] = count_value(stats.memory_working_set_bytes);
  container["memory"]["usageBytes"] = count_value(stats.memory_usage_bytes);
  container["memory"]["rssBytes"] = count_value(stats.memory_rss_bytes);
  container["rootfs"]["time"] = time;
  container["rootfs"]["usedBytes"] = count_value(stats.writable_layer_bytes);
  container["rootfs"]["inodesUsed"] = count_value(stats.writable_layer_inodes);
  return container;
}

Value StatsProvider::system_containers(const Look& now, bool with_pressure, const std::string& time) const {
  Value::Array list;
  const auto add = [&](const std::string& name, WallTime started, const linux::CgroupUsage& usage, uint64_t limit) {
    list.emplace_back(Value::Map{{"name", name},
                                 {"startTime", api::Time(started).to_string()},
                                 {"cpu", cpu_value(name, usage.cpu_nanoseconds, time)},
                                 {"memory", memory_value(usage, limit, time)}});
  };
  for (const auto& [name, daemon] : now.daemons) {
    add(name, daemon.started, daemon.usage, 0);
    list.back()["swap"] = swap_value(daemon.swap_bytes, time);
    if (!with_pressure || daemon.cgroup.empty()) continue;
    // The kernel names the group by its folder, which `node_.cgroups` might translate to a slice once more.
    if (const auto plain = linux::Cgroups::detect(); plain.ok()) add_pressure(*plain, daemon.cgroup, time, list.back());
  }
  if (now.all_pods) {
    const std::string group = qos_cgroup(node_.options.cgroup_root, QosClass::kGuaranteed);
    add("pods", started_, *now.all_pods, node_.cgroups->memory_limit(group));
    list.back()["swap"] = swap_value(SwapUsage(node_).of_pod(group), time);
    if (with_pressure) add_pressure(*node_.cgroups, group, time, list.back());
  }
  return list;
}

void StatsProvider::add_file_systems(const api::corev1::Pod& pod, const Disks& disks, Value& entry) const {
  const std::string logs =
      pod_log_directory(node_.options.pod_logs_dir, pod.metadata.namespace_, pod.metadata.name, pod.metadata.uid);
  linux::TreeUsage disk;
  const auto count = [&](const linux::TreeUsage& usage) {
    disk.bytes += usage.bytes;
    disk.inodes += usage.inodes;
  };
  for (Value& container : entry["containers"].as_array()) {
    const linux::TreeUsage usage = linux::tree_usage(logs + "/" + container["name"].as_string());
    container["logs"]["time"] = container["rootfs"]["time"];
    container["logs"]["usedBytes"] = count_value(usage.bytes);
    container["logs"]["inodesUsed"] = count_value(usage.inodes);
    add_space(disks.logs, container["logs"]);
    add_space(disks.images, container["rootfs"]);
    count(usage);
    count({static_cast<uint64_t>(container["rootfs"]["usedBytes"].as_int()),
           static_cast<uint64_t>(container["rootfs"]["inodesUsed"].as_int())});
  }
  // Not the pod's whole directory: persistent volumes and subPaths are mounted there, from the same file system.
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source;
    const bool on_disk = source.config_map || (source.empty_dir && source.empty_dir->medium != "Memory");
    if (on_disk) count(linux::tree_usage(node_.volumes.volume_path(pod, volume)));
  }
  entry["ephemeral-storage"]["time"] = api::Time(node_.clock->now()).to_string();
  entry["ephemeral-storage"]["usedBytes"] = count_value(disk.bytes);
  entry["ephemeral-storage"]["inodesUsed"] = count_value(disk.inodes);
  add_space(disks.root, entry["ephemeral-storage"]);
}

StatsProvider::Disks StatsProvider::add_node_file_systems(const std::string& time, Value& node) const {
  Disks disks{.root = filesystem_space(node_.options.root_dir), .logs = filesystem_space(node_.options.pod_logs_dir)};
  node["fs"] = filesystem_value(disks.root, time);
  auto filesystems = node_.runtime->image_filesystems();
  if (!filesystems.ok() || filesystems->empty()) return disks;
  disks.images = filesystem_space(filesystems->front().mountpoint);
  Value image = filesystem_value(disks.images, time);
  image["usedBytes"] = count_value(filesystems->front().used_bytes);
  image["inodesUsed"] = count_value(filesystems->front().inodes_used);
  node["runtime"]["containerFs"] = image;  // containerd keeps writable layers beside the images.
  node["runtime"]["imageFs"] = std::move(image);
  return disks;
}

Result<std::string> StatsProvider::summary(bool only_cpu_and_memory, std::stop_token stop) {
  const std::lock_guard turn(turn_);
  TRY_ASSIGN(Look now, look());
  if (!now.all_rates && node_.clock->sleep_for(CpuMeters::kShortest, stop)) {
    TRY_ASSIGN(now, look());
  }
  const std::string time = api::Time(node_.clock->now()).to_string();
  const bool with_pressure = node_.cgroups && !only_cpu_and_memory;
  Value summary;
  Value& node = summary["node"];
  node["nodeName"] = node_.options.node_name;
  node["startTime"] = api::Time(started_).to_string();
  const SwapUsage swap(node_);
  node["swap"] = swap_value(swap.of_node().used_bytes, time);
  node["swap"]["swapAvailableBytes"] = count_value(swap.of_node().free_bytes);
  if (now.node) {
    node["cpu"] = cpu_value("/", now.node->cpu_nanoseconds, time);
    node["memory"] = memory_value(*now.node, 0, time);
    node["memory"]["availableBytes"] = count_value(available_memory());
    if (with_pressure) add_pressure(*node_.cgroups, "/", time, node);
  }
  if (node_.cgroups) node["systemContainers"] = system_containers(now, with_pressure, time);
  Disks disks;
  if (!only_cpu_and_memory) {
    disks = add_node_file_systems(time, node);
    node["network"] = network_value(node_network_usage(), time);
    const ProcessCounts processes = process_counts();
    node["rlimit"] = Value::Map{
        {"time", time}, {"maxpid", count_value(processes.limit)}, {"curproc", count_value(processes.running)}};
  }
  std::map<std::string, std::vector<const cri::ContainerStats*>> by_pod;
  for (const cri::ContainerStats& stats : now.containers) {
    by_pod[labels::value(stats.labels, labels::kPodUid)].push_back(&stats);
  }
  Value pod_list = Value::array();
  for (const api::corev1::Pod& pod : now.pods) {
    const std::string cgroup = pod_cgroup(node_.options.cgroup_root, pod);
    Value entry;
    entry["podRef"]["name"] = pod.metadata.name;
    entry["podRef"]["namespace"] = pod.metadata.namespace_;
    entry["podRef"]["uid"] = pod.metadata.uid;
    if (pod.status.start_time) entry["startTime"] = pod.status.start_time->to_string();
    Value container_list = Value::array();
    for (const cri::ContainerStats* stats : by_pod[pod.metadata.uid]) {
      Value container = container_value(*stats);
      container["swap"] = swap_value(swap.of_container(cgroup, stats->id), time);
      if (node_.cgroups) {
        const std::string group = container_cgroup(*node_.cgroups, cgroup, stats->id);
        if (const auto usage = node_.cgroups->usage(group); usage.ok())
          container["memory"] = memory_value(*usage, node_.cgroups->memory_limit(group), time);
        if (with_pressure) add_pressure(*node_.cgroups, group, time, container);
      }
      const auto* status = api::find_container_status(pod.status, stats->name);
      if (status != nullptr && status->state.running)
        container["startTime"] = status->state.running->started_at.to_string();
      container_list.push_back(std::move(container));
    }
    entry["containers"] = std::move(container_list);
    if (const auto group = now.pod_groups.find(pod.metadata.uid); group != now.pod_groups.end()) {
      entry["cpu"] = cpu_value(pod.metadata.uid, group->second.cpu_nanoseconds, time);
      entry["memory"] = memory_value(group->second, node_.cgroups->memory_limit(cgroup), time);
      entry["swap"] = swap_value(swap.of_pod(cgroup), time);
      entry["process_stats"]["process_count"] = count_value(group->second.processes);
      if (with_pressure) add_pressure(*node_.cgroups, cgroup, time, entry);
    }
    if (!only_cpu_and_memory) add_pod_details(pod, disks, time, entry);
    pod_list.push_back(std::move(entry));
  }
  summary["pods"] = std::move(pod_list);
  return api::to_json(summary);
}

}  // namespace trireme::kubelet
