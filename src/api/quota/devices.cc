#include "api/quota/devices.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "api/owners.h"
#include "api/resource_claims.h"

namespace trireme::api::quota {

ResourceList device_usage(const resourcev1::ResourceClaim& claim) {
  const auto usage_of = [](const auto& request) {
    const bool all = request.allocation_mode == resourcev1::kDeviceAllocationModeAll;
    return ResourceList{{request.device_class_name + std::string(corev1::kResourceClaimsPerClass),
                         Quantity::of(all ? resourcev1::kAllocationResultsMaxSize : request.count)}};
  };
  ResourceList total;
  for (const auto& request : claim.spec.devices.requests) {
    ResourceList most = request.exactly ? usage_of(*request.exactly) : ResourceList();
    for (const auto& alternative : request.first_available) raise_resources(most, usage_of(alternative));
    add_resources(total, most);
  }
  return total;
}

ResourceList extended_resource_usage(const resourcev1::ResourceClaim& claim, const DeviceLookup& lookup) {
  ResourceList usage;
  for (const auto& [name, count] : device_usage(claim)) {
    const std::string class_name = name.substr(0, name.size() - corev1::kResourceClaimsPerClass.size());
    usage[fmt::format("requests.{}{}", kImplicitResourcePrefix, class_name)] += count;
    const auto device_class = lookup.device_class(class_name);
    if (device_class && device_class->spec.extended_resource_name)
      usage["requests." + *device_class->spec.extended_resource_name] += count;
  }
  return usage;
}

std::shared_ptr<const corev1::Pod> pod_served_by(const resourcev1::ResourceClaim& claim, const DeviceLookup& lookup) {
  const metav1::OwnerReference* owner = controller_of(claim.metadata);
  auto pod = owner != nullptr ? lookup.pod(claim.metadata.namespace_, owner->name) : nullptr;
  if (!pod || !is_extended_claim_of(claim, *pod)) return nullptr;
  const auto& status = pod->status.extended_resource_claim_status;
  const std::string named = status ? status->resource_claim_name : "";
  if (claim.metadata.name == named) return pod;
  // The claim that the pod names comes first, then the oldest, and last one that is not stored yet.
  const auto rank = [&](const metav1::ObjectMeta& meta) {
    return std::tuple(meta.name != named, meta.resource_version.empty(), meta.creation_timestamp.wall(), meta.name);
  };
  for (const auto& other : lookup.claims(claim.metadata.namespace_)) {
    if (is_extended_claim_of(*other, *pod) && rank(other->metadata) < rank(claim.metadata)) return nullptr;
  }
  return pod;
}

}  // namespace trireme::api::quota
