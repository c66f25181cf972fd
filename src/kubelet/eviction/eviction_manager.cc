#include "kubelet/eviction/eviction_manager.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/log.h"
#include "kubelet/cri/labels.h"
#include "kubelet/cri/unanswered.h"
#include "kubelet/eviction/disk_limits.h"
#include "kubelet/node/machine.h"
#include "kubelet/node/node_status.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {
namespace {

/// Beyond its grace period.
constexpr Seconds kVictimPatience{30};

void observe_filesystem(const std::string& name, const std::string& path, Observations& observations) {
  const FilesystemSpace space = filesystem_space(path);
  if (space.capacity_bytes > 0) observations[name + ".available"] = {space.available_bytes, space.capacity_bytes};
  if (space.inodes > 0) observations[name + ".inodesFree"] = {space.inodes_free, space.inodes};
}

void announce_eviction(NodeServices& node, const Breach& breach, const Consumer& victim, const PodFailure& failure) {
  if (node.broadcaster == nullptr) return;
  api::corev1::Event event;
  event.metadata.namespace_ = victim.pod->metadata.namespace_;
  for (const auto& [key, value] : eviction_annotations(breach, victim)) event.metadata.annotations[key] = value;
  event.involved_object = client::reference_to(*victim.pod);
  event.type = api::corev1::kEventTypeWarning;
  event.reason = failure.reason;
  event.message = failure.message;
  event.source.component = event.reporting_component = "kubelet";
  event.source.host = event.reporting_instance = node.options.node_name;
  event.last_timestamp = api::Time(node.clock->now());
  node.broadcaster->post(std::move(event));
}

}  // namespace

Observations EvictionManager::observe() {
  Observations observations;
  if (const uint64_t available = available_memory(); available > 0)
    observations["memory.available"] = {available, node_.node.memory_capacity};
  if (node_.cgroups && std::ranges::count(node_.options.enforce_node_allocatable, "pods") > 0) {
    const uint64_t limit =
        node_.node.memory_capacity - static_cast<uint64_t>(reserved_amount(node_.options, "memory").value());
    const auto usage = node_.cgroups->usage(qos_cgroup(node_.options.cgroup_root, QosClass::kGuaranteed));
    if (usage.ok())
      observations["allocatableMemory.available"] = {limit - std::min(usage->memory_working_set_bytes, limit), limit};
  }
  if (image_folder_.empty()) {
    const auto filesystems = node_.runtime->image_filesystems();
    if (filesystems.ok() && !filesystems->empty()) image_folder_ = filesystems->front().mountpoint;
  }
  observe_filesystem("nodefs", node_.options.root_dir, observations);
  observe_filesystem("imagefs", image_folder_, observations);
  if (const ProcessCounts counts = process_counts(); counts.limit > 0) {
    observations["pid.available"] = {counts.limit - std::min(counts.running, counts.limit), counts.limit};
  }
  return observations;
}

Result<Consumer> EvictionManager::consumption(std::shared_ptr<const api::corev1::Pod> pod, std::string_view resource) {
  Consumer consumer{std::move(pod)};
  if (resource == "ephemeral-storage" || resource == "inodes") {
    TRY_ASSIGN(const DiskUse use, disk_use(node_, *consumer.pod, true));
    if (resource == "inodes") return Consumer{consumer.pod, use.inodes};
    consumer.containers = use.containers;
    for (const auto* part : {&use.containers, &use.volumes}) {
      for (const auto& [name, bytes] : *part) consumer.usage += bytes;
    }
    return consumer;
  }
  const auto running =
      node_.runtime->container_stats({{}, {}, {{std::string(labels::kPodUid), consumer.pod->metadata.uid}}});
  if (cri::is_unanswered(running.status())) return running.status();
  if (resource == "memory" && running.ok()) {
    for (const cri::ContainerStats& stats : *running) {
      consumer.containers[stats.name] = stats.memory_working_set_bytes;
      consumer.usage += stats.memory_working_set_bytes;
    }
  }
  if (!node_.cgroups) return consumer;
  // The pod's group also has its volumes in memory.
  const auto usage = node_.cgroups->usage(pod_cgroup(node_.options.cgroup_root, *consumer.pod));
  if (usage.ok()) consumer.usage = resource == "pids" ? usage->processes : usage->memory_working_set_bytes;
  return consumer;
}

bool EvictionManager::discard_finished_pods() {
  bool any = false;
  for (const auto& worker : pods_.workers()) any |= worker->discard_containers();
  return any;
}

bool EvictionManager::check() {
  const Duration now = node_.clock->monotonic();
  const std::optional<Breach> breach = tracker_.observe(observe(), now);
  if (const Pressure pressure = tracker_.pressure(now); pressure != pods_.pressure()) {
    pods_.set_pressure(pressure);
    on_pressure_();
  }
  if (victim_ && !victim_->has_ended() && now < victim_deadline_) return true;
  // The observation may be from before the end of the last victim.
  if (std::exchange(victim_, nullptr)) return true;
  if (!breach) return false;
  const std::string_view resource = resource_of_signal(breach->signal);
  node_.events->warning(node_reference(node_.options.node_name), "EvictionThresholdMet",
                        fmt::format("Attempting to reclaim {}", resource));
  const bool of_disk = resource == "ephemeral-storage" || resource == "inodes";
  if (of_disk) {
    if (discard_finished_pods()) return true;
    const Result<uint64_t> freed = images_.remove_unused(node_.clock->now());
    if (cri::is_unanswered(freed.status())) return false;
    if (freed.ok() && *freed > 0) return true;
  }
  evict(*breach);
  return victim_ != nullptr;
}

void EvictionManager::evict(const Breach& breach) {
  const std::string_view resource = resource_of_signal(breach.signal);
  std::vector<Consumer> consumers;
  for (const auto& worker : pods_.workers()) {
    if (!worker->occupies()) continue;
    auto consumer = consumption(worker->allocated(), resource);
    if (!consumer.ok()) return;
    consumers.push_back(std::move(*consumer));
  }
  // A slow runtime may have taken minutes, in which the shortage has ended.
  const std::optional<Breach> current = tracker_.observe(observe(), node_.clock->monotonic());
  if (!current || resource_of_signal(current->signal) != resource) return;
  const Consumer* const first = first_to_evict(consumers, resource);
  victim_ = first == nullptr ? nullptr : pods_.find_uid(first->pod->metadata.uid);
  if (!victim_) return;
  const Seconds grace(breach.hard ? 0 : node_.options.eviction_max_pod_grace_period);
  const PodFailure failure{"Evicted", eviction_message(breach, *first), true, grace};
  log::info(
      "Evicting pod",
      {{"pod", first->pod->metadata.name}, {"namespace", first->pod->metadata.namespace_}, {"signal", breach.signal}});
  announce_eviction(node_, breach, *first, failure);
  node_.metrics->evictions.add({breach.signal});
  victim_->fail(failure);
  victim_deadline_ = node_.clock->monotonic() + grace + kVictimPatience;
}

}  // namespace trireme::kubelet
