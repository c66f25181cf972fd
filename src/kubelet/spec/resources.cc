#include "kubelet/spec/resources.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "api/containers.h"
#include "api/pod_resources.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Container;
using api::corev1::Pod;
using ResourceList = api::Map<Quantity>;

constexpr int64_t kQuotaPeriod = 100'000;
constexpr int64_t kMinQuota = 1'000;
constexpr int32_t kNodeCriticalPriority = 2'000'001'000;

std::optional<int64_t> amount(const ResourceList& list, const std::string& name) {
  auto entry = list.find(name);
  if (entry == list.end()) return std::nullopt;
  return name == "cpu" ? entry->second.milli_value() : entry->second.value();
}

int64_t request_of(const Container& container, const std::string& name) {
  if (auto request = amount(container.resources.requests, name)) return *request;
  return amount(container.resources.limits, name).value_or(0);
}

int64_t limit_of(const Container& container, const std::string& name) {
  return amount(container.resources.limits, name).value_or(0);
}

int64_t pod_level_limit(const Pod& pod, const std::string& name) {
  return pod.spec.resources ? amount(pod.spec.resources->limits, name).value_or(0) : 0;
}

/// A container without a limit of its own has the pod's, so that its programs can size themselves by it.
int64_t effective_limit(const Pod& pod, const Container& container, const std::string& name) {
  const int64_t own = limit_of(container, name);
  return own > 0 ? own : pod_level_limit(pod, name);
}

/// 0 unless the pod as a whole, or each of its containers, has a limit.
int64_t pod_limit(const Pod& pod, const std::string& name) {
  auto limited = [&](const Container& container) { return effective_limit(pod, container, name) > 0; };
  if (!std::ranges::all_of(pod.spec.containers, limited) || !std::ranges::all_of(pod.spec.init_containers, limited))
    return 0;
  return amount(api::pod_limits(pod.spec), name).value_or(0);
}

/// The container's request, and an equal share of what the pod requests beyond its containers.
int64_t memory_share(const Pod& pod, const Container& container) {
  const Saturating own = request_of(container, "memory");
  if (!pod.spec.resources) return own;
  const int64_t rest = amount(pod.spec.resources->requests, "memory").value_or(0) -
                       amount(api::container_requests(pod.spec), "memory").value_or(0);
  return own + std::max<int64_t>(rest, 0) /
                   std::max<int64_t>(std::ssize(pod.spec.containers) + std::ssize(pod.spec.init_containers), 1);
}

}  // namespace

QosClass qos_class(const Pod& pod) {
  const std::string_view name = api::qos_class(pod.spec);
  if (name == api::corev1::kPodQOSBestEffort) return QosClass::kBestEffort;
  return name == api::corev1::kPodQOSGuaranteed ? QosClass::kGuaranteed : QosClass::kBurstable;
}

std::string_view to_string(QosClass qos) {
  switch (qos) {
    case QosClass::kGuaranteed:
      return "Guaranteed";
    case QosClass::kBurstable:
      return "Burstable";
    case QosClass::kBestEffort:
      break;
  }
  return "BestEffort";
}

uint64_t milli_cpu_to_shares(Saturating milli_cpu) {
  if (milli_cpu <= 0) return 2;
  return static_cast<uint64_t>(std::clamp<int64_t>(milli_cpu * 1024 / 1000, 2, 262'144));
}

int64_t milli_cpu_to_quota(Saturating milli_cpu) {
  if (milli_cpu <= 0) return 0;
  return std::max<int64_t>(milli_cpu * kQuotaPeriod / 1000, kMinQuota);
}

int64_t quota_per_period(Saturating quota, int64_t period_us) {
  if (period_us == kQuotaPeriod) return quota;
  return std::max<int64_t>(quota / 100 * period_us / (kQuotaPeriod / 100), kMinQuota);
}

int64_t oom_score_adjust(const Pod& pod, const Container& container, uint64_t capacity_bytes) {
  if (pod.spec.priority && *pod.spec.priority >= kNodeCriticalPriority) return -997;
  switch (qos_class(pod)) {
    case QosClass::kGuaranteed:
      return -997;
    case QosClass::kBestEffort:
      return 1000;
    case QosClass::kBurstable:
      break;
  }
  int64_t request = memory_share(pod, container);
  // The kernel should not kill a sidecar before any of the containers that it serves.
  if (api::is_sidecar(container) && !pod.spec.containers.empty()) {
    const auto share = [&](const Container& each) { return memory_share(pod, each); };
    request = std::max(request, share(*std::ranges::min_element(pod.spec.containers, {}, share)));
  }
  const int64_t capacity = std::max<int64_t>(static_cast<int64_t>(capacity_bytes), 1);
  // Burstable stays killable after guaranteed and before best-effort.
  return std::clamp<int64_t>(1000 - 1000 * std::min(request, capacity) / capacity, 3, 999);
}

std::string huge_page_name(std::string_view resource) {
  constexpr std::string_view kPrefix = "hugepages-";
  if (!resource.starts_with(kPrefix)) return {};
  const int64_t kib = Quantity::parse(resource.substr(kPrefix.size())).value_or({}).value() / 1024;
  if (kib >= 1 << 20) return std::to_string(kib >> 20) + "GB";
  return kib >= 1 << 10 ? std::to_string(kib >> 10) + "MB" : std::to_string(kib) + "KB";
}

cri::Resources container_resources(const Pod& pod, const Container& container, uint64_t capacity_bytes,
                                   bool cgroup_v2) {
  cri::Resources result;
  const int64_t milli_cpu =
      amount(container.resources.requests, "cpu").value_or(effective_limit(pod, container, "cpu"));
  result.cpu_shares = static_cast<int64_t>(milli_cpu_to_shares(milli_cpu));
  if (Saturating quota = milli_cpu_to_quota(effective_limit(pod, container, "cpu")); quota > 0) {
    result.cpu_quota = quota;
    result.cpu_period = kQuotaPeriod;
  }
  result.memory_limit_bytes = effective_limit(pod, container, "memory");
  result.oom_score_adj = oom_score_adjust(pod, container, capacity_bytes);
  for (const auto& [name, quantity] : container.resources.limits) {
    const std::string page = huge_page_name(name);
    if (!page.empty()) result.hugepage_limits[page] = static_cast<uint64_t>(quantity.value());
  }
  // On v2 an OOM ends the whole container, not one process of it (upstream's singleProcessOOMKill=false).
  if (cgroup_v2 && result.memory_limit_bytes > 0) result.unified["memory.oom.group"] = "1";
  return result;
}

std::string qos_cgroup(std::string_view cgroup_root, QosClass qos) {
  std::string path = std::string(cgroup_root == "/" ? "" : cgroup_root) + "/kubepods";
  if (qos == QosClass::kBurstable) path += "/burstable";
  if (qos == QosClass::kBestEffort) path += "/besteffort";
  return path;
}

std::string pod_cgroup(std::string_view cgroup_root, const Pod& pod) {
  return qos_cgroup(cgroup_root, qos_class(pod)) + "/pod" + pod.metadata.uid;
}

std::string container_cgroup(const linux::Cgroups& cgroups, const std::string& pod_group,
                             const std::string& container_id) {
  for (const std::string& name : cgroups.children(pod_group)) {
    if (name.contains(container_id)) return fmt::format("{}/{}", pod_group, name);
  }
  return pod_group + "/" + container_id;
}

int64_t pod_request(const Pod& pod, const std::string& resource) {
  return amount(api::pod_requests(pod.spec), resource).value_or(0);
}

linux::CgroupLimits pod_limits(const Pod& pod) {
  linux::CgroupLimits limits;
  limits.cpu_shares = qos_class(pod) == QosClass::kBestEffort ? 2 : milli_cpu_to_shares(pod_request(pod, "cpu"));
  if (const int64_t cpu = pod_limit(pod, "cpu"); cpu > 0) limits.cpu_quota_us = milli_cpu_to_quota(cpu);
  if (const int64_t memory = pod_limit(pod, "memory"); memory > 0) limits.memory_bytes = memory;
  return limits;
}

}  // namespace trireme::kubelet
