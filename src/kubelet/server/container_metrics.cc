#include "kubelet/server/container_metrics.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <charconv>
#include <filesystem>
#include <set>

#include "api/containers.h"
#include "base/text.h"
#include "kubelet/cri/labels.h"
#include "kubelet/node/machine.h"
#include "kubelet/server/metric_text.h"
#include "kubelet/server/network_usage.h"
#include "kubelet/server/swap_usage.h"
#include "kubelet/spec/resources.h"
#include "linux/file.h"
#include "linux/process_usage.h"

namespace trireme::kubelet {
namespace {

/// What cAdvisor's labels say of a control group.
struct Subject {
  std::string group;
  std::string container = {}, image = {}, name = {}, ns = {}, pod = {};
};

int64_t unix_milliseconds(WallTime time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

/// "/dev/vda" for "254:0".
std::string device_file(const std::string& number) {
  std::error_code error;
  const auto link = std::filesystem::read_symlink("/sys/dev/block/" + number, error);
  return error ? number : "/dev/" + link.filename().string();
}

/// "254:0" for a path on that device; empty if the path cannot be read.
std::string device_number(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) == 0 ? fmt::format("{}:{}", major(info.st_dev), minor(info.st_dev)) : "";
}

/// A column of a block device's file `stat`: https://docs.kernel.org/block/stat.html
struct DiskColumn {
  size_t index;
  const char* name;
  const char* help;
  double divisor = 1;
};
constexpr DiskColumn kDiskColumns[] = {
    {1, "container_fs_reads_merged_total", "Reads that were merged."},
    {2, "container_fs_sector_reads_total", "Sectors read."},
    {3, "container_fs_read_seconds_total", "Time spent on reads.", 1000},
    {5, "container_fs_writes_merged_total", "Writes that were merged."},
    {6, "container_fs_sector_writes_total", "Sectors written."},
    {7, "container_fs_write_seconds_total", "Time spent on writes.", 1000},
    {8, "container_fs_io_current", "Requests in progress."},
    {9, "container_fs_io_time_seconds_total", "Time in which the device was busy.", 1000},
    {10, "container_fs_io_time_weighted_seconds_total", "Time that all requests have waited.", 1000}};

class CadvisorText {
 public:
  CadvisorText(const linux::Cgroups& cgroups, WallTime now) : cgroups_(cgroups), now_(now) {}

  void add_group(const Subject& subject) {
    const auto usage = cgroups_.usage(subject.group);
    if (!usage.ok()) return;
    const linux::CgroupDetails details = cgroups_.details(subject.group);
    const std::string labels = labels_of(subject);
    add_cpu(subject, *usage, details);
    add_memory(subject, *usage, details);
    add_pressure(subject.group, labels);
    out.add("container_threads", "Threads in the container.", labels, usage->processes);
    out.add("container_last_seen", "When the container was last seen.", labels, unix_milliseconds(now_) / 1000);
    out.add("container_threads_max", "Limit of threads; 0: none.", labels, details.threads_limit);
    if (!subject.container.empty()) add_processes(subject);
    for (const auto& [number, disk] : details.disks) {
      const std::string device = fmt::format("device=\"{}\"", device_file(number));
      const std::string of_disk = labels_of(subject, device);
      const size_t colon = number.find(':');
      for (const auto& [operation, bytes] : {std::pair("Read", disk.read_bytes), {"Write", disk.written_bytes}}) {
        out.add("container_blkio_device_usage_total", "Bytes read or written.",
                labels_of(subject, fmt::format(R"({},major="{}",minor="{}",operation="{}")", device,
                                               number.substr(0, colon), number.substr(colon + 1), operation)),
                bytes);
      }
      out.add("container_fs_reads_total", "Completed reads.", of_disk, disk.reads);
      out.add("container_fs_writes_total", "Completed writes.", of_disk, disk.writes);
      out.add("container_fs_reads_bytes_total", "Bytes read.", of_disk, disk.read_bytes);
      out.add("container_fs_writes_bytes_total", "Bytes written.", of_disk, disk.written_bytes);
    }
  }

  /// The machine's file systems that hold `paths`, each once.
  void add_file_systems(const std::vector<std::string>& paths) {
    std::set<std::string> seen;
    for (const std::string& path : paths) {
      const std::string number = device_number(path);
      if (number.empty() || !seen.insert(number).second) continue;
      const std::string labels = labels_of({"/"}, fmt::format("device=\"{}\"", device_file(number)));
      const FilesystemSpace space = filesystem_space(path);
      add_space(labels, space.used_bytes, space.capacity_bytes);
      out.add("container_fs_inodes_total", "Inodes of the file system.", labels, space.inodes);
      out.add("container_fs_inodes_free", "Free inodes.", labels, space.inodes_free);
      const std::string stat = linux::read_file("/sys/dev/block/" + number + "/stat").value_or("");
      const auto columns = split_list(stat, ' ');
      for (const DiskColumn& column : kDiskColumns) {
        if (column.index >= columns.size()) break;
        const std::string_view text = columns[column.index];
        uint64_t value = 0;
        std::from_chars(text.data(), text.data() + text.size(), value);
        out.add(column.name, column.help, labels, static_cast<double>(value) / column.divisor);
      }
    }
  }

  void add_space(const std::string& labels, uint64_t used_bytes, uint64_t capacity_bytes) {
    out.add("container_fs_usage_bytes", "Bytes in use; of a container, its writable layer.", labels, used_bytes);
    out.add("container_fs_limit_bytes", "Size of the file system.", labels, capacity_bytes);
  }

  void add_network(const Subject& subject, const NetworkUsage& network) {
    for (const auto& [name, usage] : network) {
      const std::string interface = metrics::label_text({"interface"}, {name});
      const std::string labels = labels_of(subject, interface.substr(1, interface.size() - 2));
      out.add("container_network_receive_bytes_total", "Bytes received.", labels, usage.received.bytes);
      out.add("container_network_receive_packets_total", "Packets received.", labels, usage.received.packets);
      out.add("container_network_receive_errors_total", "Errors while receiving.", labels, usage.received.errors);
      out.add("container_network_receive_packets_dropped_total", "Packets dropped while receiving.", labels,
              usage.received.dropped);
      out.add("container_network_transmit_bytes_total", "Bytes sent.", labels, usage.sent.bytes);
      out.add("container_network_transmit_packets_total", "Packets sent.", labels, usage.sent.packets);
      out.add("container_network_transmit_errors_total", "Errors while sending.", labels, usage.sent.errors);
      out.add("container_network_transmit_packets_dropped_total", "Packets dropped while sending.", labels,
              usage.sent.dropped);
    }
  }

  std::string labels_of(const Subject& subject, const std::string& more = {}) const {
    return metrics::label_text(
        {"container", "id", "image", "name", "namespace", "pod"},
        {subject.container, cgroups_.folder_of(subject.group), subject.image, subject.name, subject.ns, subject.pod},
        more);
  }

  MetricText out;

 private:
  void add_processes(const Subject& subject) {
    const std::string labels = labels_of(subject);
    const std::vector<pid_t> processes = cgroups_.processes(subject.group);
    linux::OpenFiles all;
    for (const pid_t pid : processes) {
      const linux::OpenFiles own = linux::open_files(fmt::format("/proc/{}", pid));
      all.descriptors += own.descriptors;
      all.sockets += own.sockets;
    }
    out.add("container_processes", "Processes in the container.", labels, processes.size());
    out.add("container_file_descriptors", "Open file descriptors.", labels, all.descriptors);
    out.add("container_sockets", "Open sockets.", labels, all.sockets);
    if (processes.empty()) return;
    if (const auto limit = linux::open_files_limit(fmt::format("/proc/{}", processes.front()))) {
      out.add("container_ulimits_soft", "Soft limit of the container's first process.",
              labels_of(subject, "ulimit=\"max_open_files\""), *limit);
    }
  }

  void add_cpu(const Subject& subject, const linux::CgroupUsage& usage, const linux::CgroupDetails& details) {
    const std::string labels = labels_of(subject);
    out.add("container_cpu_usage_seconds_total", "CPU time used.", labels_of(subject, "cpu=\"total\""),
            in_seconds(usage.cpu_nanoseconds));
    out.add("container_cpu_user_seconds_total", "CPU time used in user mode.", labels,
            in_seconds(details.user_nanoseconds));
    out.add("container_cpu_system_seconds_total", "CPU time used in the kernel.", labels,
            in_seconds(details.system_nanoseconds));
    out.add("container_spec_cpu_shares", "CPU weight.", labels, details.cpu_shares);
    out.add("container_spec_cpu_period", "Period of the CPU quota in microseconds.", labels, details.cpu_period_us);
    if (details.cpu_quota_us == 0) return;
    out.add("container_spec_cpu_quota", "CPU quota in microseconds of each period.", labels, details.cpu_quota_us);
    out.add("container_cpu_cfs_periods_total", "Periods of the CPU quota that have passed.", labels,
            details.cpu_periods);
    out.add("container_cpu_cfs_throttled_periods_total", "Periods in which the container was throttled.", labels,
            details.throttled_periods);
    out.add("container_cpu_cfs_throttled_seconds_total", "Time for which it was throttled.", labels,
            in_seconds(details.throttled_nanoseconds));
  }

  void add_memory(const Subject& subject, const linux::CgroupUsage& usage, const linux::CgroupDetails& details) {
    const std::string labels = labels_of(subject);
    out.add("container_memory_usage_bytes", "Memory in use, with all page cache.", labels, usage.memory_usage_bytes);
    out.add("container_memory_working_set_bytes", "Memory in use, without inactive page cache.", labels,
            usage.memory_working_set_bytes);
    out.add("container_memory_rss", "Anonymous memory in bytes.", labels, usage.memory_rss_bytes);
    out.add("container_memory_cache", "Page cache in bytes.", labels, details.memory_cache_bytes);
    out.add("container_memory_mapped_file", "Mapped files in bytes.", labels, details.memory_mapped_bytes);
    out.add("container_memory_swap", "Swap in use in bytes.", labels, details.swap_bytes);
    out.add("container_memory_max_usage_bytes", "Most memory that was in use.", labels, details.memory_peak_bytes);
    out.add("container_memory_failcnt", "How often the memory limit was reached.", labels, details.limit_hits);
    out.add("container_oom_events_total", "Processes killed for lack of memory.", labels, details.oom_kills);
    out.add("container_spec_memory_limit_bytes", "Memory limit; 0: none.", labels, details.memory_limit_bytes);
    out.add("container_spec_memory_reservation_limit_bytes", "Memory that is protected from reclaim.", labels,
            details.memory_reservation_bytes);
    out.add("container_spec_memory_swap_limit_bytes", "Limit of swap; with cgroup v1, of memory and swap.", labels,
            details.swap_limit_bytes);
    for (const auto& [type, count] :
         {std::pair("pgfault", usage.page_faults), std::pair("pgmajfault", usage.major_page_faults)}) {
      out.add("container_memory_failures_total", "Page faults.",
              labels_of(subject, fmt::format("failure_type=\"{}\",scope=\"container\"", type)), count);
    }
  }

  void add_pressure(const std::string& group, const std::string& labels) {
    const auto add = [&](std::string_view resource, const char* waiting, const char* stalled) {
      const auto pressure = cgroups_.pressure(group, resource);
      if (!pressure) return;
      out.add(waiting, "Time in which a task waited for the resource.", labels,
              in_seconds(pressure->some.total_us * 1000));
      out.add(stalled, "Time in which all tasks waited for it.", labels, in_seconds(pressure->full.total_us * 1000));
    };
    add("cpu", "container_pressure_cpu_waiting_seconds_total", "container_pressure_cpu_stalled_seconds_total");
    add("memory", "container_pressure_memory_waiting_seconds_total", "container_pressure_memory_stalled_seconds_total");
    add("io", "container_pressure_io_waiting_seconds_total", "container_pressure_io_stalled_seconds_total");
  }

  const linux::Cgroups& cgroups_;
  const WallTime now_;
};

struct RunningContainer {
  std::string id, name, image;
  double started = 0;  ///< Seconds since the epoch.
};

std::vector<RunningContainer> running_containers(const api::corev1::Pod& pod) {
  std::vector<RunningContainer> running;
  const auto& status = pod.status;
  for (const auto* list :
       {&status.init_container_statuses, &status.container_statuses, &status.ephemeral_container_statuses}) {
    for (const auto& container : *list) {
      if (!container.state.running) continue;
      running.push_back({container.container_id.substr(container.container_id.rfind('/') + 1), container.name,
                         container.image,
                         static_cast<double>(unix_milliseconds(container.state.running->started_at.wall())) / 1000});
    }
  }
  return running;
}

/// The containers' writable layers. Empty while the runtime does not answer, because the other series need no runtime.
struct WritableLayers {
  explicit WritableLayers(cri::Runtime& runtime) {
    const auto filesystems = runtime.image_filesystems();
    if (!filesystems.ok() || filesystems->empty()) return;
    folder = filesystems->front().mountpoint;
    device_label = fmt::format("device=\"{}\"", device_file(device_number(folder)));
    capacity_bytes = filesystem_space(folder).capacity_bytes;
    const auto containers = runtime.container_stats({});
    if (!containers.ok()) return;
    for (const cri::ContainerStats& stats : *containers) bytes[stats.id] = stats.writable_layer_bytes;
  }

  std::string folder, device_label;
  uint64_t capacity_bytes = 0;
  std::map<std::string, uint64_t> bytes;  ///< By container id.
};

Status no_cgroups() { return Status::unavailable("these metrics need cgroupsPerQOS"); }

}  // namespace

Result<std::string> cadvisor_metrics(NodeServices& node, PodManager& pods) {
  if (!node.cgroups) return no_cgroups();
  const linux::Cgroups& cgroups = *node.cgroups;
  CadvisorText text(cgroups, node.clock->now());
  text.out.add("machine_cpu_cores", "Logical CPUs.", "", ::sysconf(_SC_NPROCESSORS_ONLN));
  text.out.add("machine_memory_bytes", "Memory installed.", "", node.node.memory_capacity);
  const WritableLayers layers(*node.runtime);
  text.add_group({"/"});
  text.add_file_systems({"/", node.options.root_dir, node.options.pod_logs_dir, layers.folder});
  text.add_network({"/"}, node_network_usage());
  for (const QosClass qos : {QosClass::kGuaranteed, QosClass::kBurstable, QosClass::kBestEffort})
    text.add_group({qos_cgroup(node.options.cgroup_root, qos)});
  for (const api::corev1::Pod& pod : pods.pods()) {
    Subject subject{
        .group = pod_cgroup(node.options.cgroup_root, pod), .ns = pod.metadata.namespace_, .pod = pod.metadata.name};
    text.add_group(subject);
    for (const RunningContainer& container : running_containers(pod)) {
      const Subject own{container_cgroup(cgroups, subject.group, container.id),
                        container.name,
                        container.image,
                        container.id,
                        subject.ns,
                        subject.pod};
      text.add_group(own);
      if (const auto layer = layers.bytes.find(container.id); layer != layers.bytes.end())
        text.add_space(text.labels_of(own, layers.device_label), layer->second, layers.capacity_bytes);
      text.out.add("container_start_time_seconds", "When the container was started.", text.labels_of(own),
                   container.started);
    }
    // cAdvisor counts the network with the pause container, and queries select it by image!="".
    subject.image = node.features.sandbox_image.empty() ? "pause" : node.features.sandbox_image;
    subject.name = pod.metadata.uid;
    text.add_network(subject, pod_network_usage(cgroups, subject.group));
  }
  return text.out.text();
}

Result<std::string> resource_metrics(NodeServices& node, PodManager& pods) {
  TRY_ASSIGN(const auto containers, node.runtime->container_stats({}));
  MetricText out(fmt::format(" {}", unix_milliseconds(node.clock->now())));
  const auto labels_of = [](const std::string& container, const std::string& ns, const std::string& pod) {
    return metrics::label_text({"container", "namespace", "pod"}, {container, ns, pod});
  };
  for (const cri::ContainerStats& stats : containers) {
    const std::string labels = labels_of(stats.name, labels::value(stats.labels, labels::kPodNamespace),
                                         labels::value(stats.labels, labels::kPodName));
    out.add("container_cpu_usage_seconds_total", "CPU time used by the container.", labels,
            in_seconds(stats.cpu_usage_nanoseconds));
    out.add("container_memory_working_set_bytes", "Working set of the container.", labels,
            stats.memory_working_set_bytes);
  }
  const SwapUsage swap(node);
  out.add("node_swap_usage_bytes", "Swap used by the node.", "", swap.of_node().used_bytes);
  for (const api::corev1::Pod& pod : pods.pods()) {
    const std::string group = pod_cgroup(node.options.cgroup_root, pod);
    for (const RunningContainer& container : running_containers(pod)) {
      const std::string labels = labels_of(container.name, pod.metadata.namespace_, pod.metadata.name);
      out.add("container_start_time_seconds", "When the container was started.", labels, container.started);
      out.add("container_swap_usage_bytes", "Swap used by the container.", labels,
              swap.of_container(group, container.id));
      const api::corev1::Container* spec = api::find_container(pod, container.name);
      if (spec == nullptr) continue;
      const auto settings = resources_on_node(pod, *spec, node.node).unified;
      if (const auto limit = settings.find("memory.swap.max"); limit != settings.end())
        out.add("container_swap_limit_bytes", "Swap that the container may use.", labels, limit->second);
    }
    const auto usage = node.cgroups ? node.cgroups->usage(group) : no_cgroups();
    if (!usage.ok()) continue;
    const std::string labels = metrics::label_text({"namespace", "pod"}, {pod.metadata.namespace_, pod.metadata.name});
    out.add("pod_cpu_usage_seconds_total", "CPU time used by the pod.", labels, in_seconds(usage->cpu_nanoseconds));
    out.add("pod_swap_usage_bytes", "Swap used by the pod.", labels, swap.of_pod(group));
    out.add("pod_memory_working_set_bytes", "Working set of the pod.", labels, usage->memory_working_set_bytes);
  }
  if (const auto usage = node.cgroups ? node.cgroups->usage("/") : no_cgroups(); usage.ok()) {
    out.add("node_cpu_usage_seconds_total", "CPU time used by the node.", "", in_seconds(usage->cpu_nanoseconds));
    out.add("node_memory_working_set_bytes", "Working set of the node.", "", usage->memory_working_set_bytes);
  }
  MetricText outcome;
  outcome.add("resource_scrape_error", "1 if the containers' metrics could not be read.", "", 0);
  return out.text() + outcome.text();
}

}  // namespace trireme::kubelet
