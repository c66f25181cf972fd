#include "kubelet/resources/device_health.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/resource_claims.h"

namespace trireme::kubelet {
namespace {

using api::corev1::ResourceHealth;
using api::corev1::ResourceStatus;

void add_plugin_devices(const Resources& own, const Allocator& allocator, std::vector<ResourceStatus>& out) {
  if (own.devices.empty()) return;
  auto reported = allocator.plugins().devices();
  for (const auto& [resource, devices] : own.devices) {
    ResourceStatus& entry = out.emplace_back();
    entry.name = resource;
    for (const auto& [id, numa_nodes] : devices) {
      ResourceHealth& device = entry.resources.emplace_back();
      device.resource_id = id;
      device.health = reported[resource].unhealthy.contains(id) ? api::corev1::kResourceHealthStatusUnhealthy
                                                                : api::corev1::kResourceHealthStatusHealthy;
    }
  }
}

void add_claimed_devices(const std::string& pod_uid, const api::corev1::ResourceClaim& wanted,
                         const ResourceClaims& claims, std::vector<ResourceStatus>& out) {
  ResourceStatus entry;
  entry.name = api::claim_status_name(wanted);
  for (const PreparedClaim& claim : claims.of(pod_uid, wanted)) {
    for (const PreparedClaim::Device& device : claim.devices) {
      ResourceHealth health = claims.health_of(claim.driver, device);
      health.resource_id = device.cdi_ids.empty() ? fmt::format("{}/{}/{}", claim.driver, device.pool, device.name)
                                                  : device.cdi_ids.front();
      if (std::ranges::count(entry.resources, health.resource_id, &ResourceHealth::resource_id) == 0)
        entry.resources.push_back(std::move(health));
    }
  }
  if (!entry.resources.empty()) out.push_back(std::move(entry));
}

}  // namespace

void report_device_health(const api::corev1::Pod& pod, const Allocator* allocator, const ResourceClaims* claims,
                          api::corev1::PodStatus& status) {
  const Placement placement = allocator != nullptr ? allocator->placement(pod.metadata.uid) : Placement();
  if (placement.empty() && pod.spec.resource_claims.empty()) return;
  for (auto [containers, statuses] : {std::pair(&pod.spec.containers, &status.container_statuses),
                                      std::pair(&pod.spec.init_containers, &status.init_container_statuses)}) {
    for (const api::corev1::Container& container : *containers) {
      const auto own = std::ranges::find(*statuses, container.name, &api::corev1::ContainerStatus::name);
      if (own == statuses->end()) continue;
      std::vector<ResourceStatus>& out = own->allocated_resources_status;
      out.clear();
      if (const auto placed = placement.find(container.name); placed != placement.end())
        add_plugin_devices(placed->second, *allocator, out);
      if (claims == nullptr) continue;
      for (const auto& wanted : container.resources.claims) add_claimed_devices(pod.metadata.uid, wanted, *claims, out);
    }
  }
}

}  // namespace trireme::kubelet
