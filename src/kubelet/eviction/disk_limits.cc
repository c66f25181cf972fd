#include "kubelet/eviction/disk_limits.h"

#include <fmt/format.h>

#include "api/containers.h"
#include "api/pod_resources.h"
#include "kubelet/cri/labels.h"
#include "kubelet/cri/unanswered.h"
#include "kubelet/spec/priority.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Pod;

constexpr std::string_view kStorage = api::corev1::kResourceEphemeralStorage;

bool exceeds(uint64_t used, const Quantity& limit) {
  return limit.sign() > 0 && used > static_cast<uint64_t>(limit.value());
}

}  // namespace

Result<DiskUse> disk_use(NodeServices& node, const Pod& pod, bool everything) {
  DiskUse use;
  const bool limited = everything || !api::pod_limits(pod.spec).get(kStorage).is_zero();
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source.empty_dir;
    if (!source || source->medium == "Memory" || !(limited || source->size_limit)) continue;
    const linux::TreeUsage usage = linux::tree_usage(node.volumes.volume_path(pod, volume));
    use.volumes[volume.name] = usage.bytes;
    use.inodes += usage.inodes;
  }
  if (!limited) return use;
  const auto& metadata = pod.metadata;
  const std::string logs =
      pod_log_directory(node.options.pod_logs_dir, metadata.namespace_, metadata.name, metadata.uid);
  const auto running = node.runtime->container_stats({{}, {}, {{std::string(labels::kPodUid), metadata.uid}}});
  if (cri::is_unanswered(running.status())) return running.status();
  if (!running.ok()) return use;
  for (const cri::ContainerStats& stats : *running) {
    use.containers[stats.name] = stats.writable_layer_bytes + linux::tree_usage(logs + "/" + stats.name).bytes;
    use.inodes += stats.writable_layer_inodes;
  }
  return use;
}

std::optional<PodFailure> over_disk_limit(const Pod& pod, const DiskUse& use) {
  uint64_t total = 0;
  for (const auto& [name, bytes] : use.volumes) total += bytes;
  for (const auto& [name, bytes] : use.containers) total += bytes;
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source.empty_dir;
    const auto used = use.volumes.find(volume.name);
    if (!source || !source->size_limit || used == use.volumes.end()) continue;
    if (!exceeds(used->second, *source->size_limit)) continue;
    return PodFailure{"Evicted", fmt::format("Usage of EmptyDir volume \"{}\" exceeds the limit \"{}\". ", volume.name,
                                             source->size_limit->to_string())};
  }
  if (const Quantity limit = api::pod_limits(pod.spec).get(kStorage); exceeds(total, limit)) {
    return PodFailure{
        "Evicted",
        fmt::format("Pod ephemeral local storage usage exceeds the total limit of containers {}. ", limit.to_string())};
  }
  for (const auto& [name, bytes] : use.containers) {
    const api::corev1::Container* container = api::find_container(pod, name);
    if (container == nullptr) continue;
    const Quantity limit = container->resources.limits.get(kStorage);
    if (!exceeds(bytes, limit)) continue;
    return PodFailure{"Evicted", fmt::format("Container {} exceeded its local ephemeral storage limit \"{}\". ", name,
                                             limit.to_string())};
  }
  return std::nullopt;
}

void enforce_disk_limits(NodeServices& node, PodManager& pods) {
  for (const Pod& pod : pods.pods()) {
    if (pod.status.phase != "Running" || is_critical(pod)) continue;
    const auto worker = pods.find_uid(pod.metadata.uid);
    if (!worker || !worker->occupies()) continue;  // It has been told already, and is ending.
    auto failure = over_disk_limit(pod, disk_use(node, pod, false).value_or({}));
    if (!failure) continue;
    node.events->warning(pod, "Evicted", failure->message);
    failure->grace = std::chrono::seconds(0);
    worker->fail(*failure);
  }
}

}  // namespace trireme::kubelet
