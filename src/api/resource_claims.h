#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/corev1.h"
#include "api/types/resourcev1.h"

/// How pods and ResourceClaims refer to each other.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/
namespace trireme::api {

/// Every DeviceClass provides the extended resource of this prefix and its name.
inline constexpr std::string_view kImplicitResourcePrefix = "deviceclass.resource.kubernetes.io/";

/// The entries of `spec.resourceClaims`, and one without a name for the claim that the scheduler has created for the
/// pod's extended resources.
std::vector<corev1::PodResourceClaim> claim_entries(const corev1::Pod& pod);
/// Whether devices of that claim provide an extended resource, so that the node need not have it.
bool is_provided_by_claim(const corev1::Pod& pod, std::string_view resource);

/// The name of the ResourceClaim that an entry of `spec.resourceClaims` refers to: empty when the pod needs none for
/// it, nothing while the claim of a template has not been created yet.
std::optional<std::string> resource_claim_name(const corev1::Pod& pod, const corev1::PodResourceClaim& entry);
bool uses_resource_claim(const corev1::Pod& pod, std::string_view name);

/// The name under which a container's status lists the health of a claim's devices: "claim:NAME[/REQUEST]".
inline std::string claim_status_name(const corev1::ResourceClaim& claim) {
  return "claim:" + claim.name + (claim.request.empty() ? "" : "/" + claim.request);
}

/// The owner reference of a claim that is created for one pod. It does not hold up the pod's deletion.
metav1::OwnerReference claim_owner(const corev1::Pod& pod);
/// Whether the claim was created from a template for this pod.
bool is_generated_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod);
/// Whether the claim is marked as the one that the scheduler has created for the pod's extended resources.
bool is_extended_claim_of(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod);
bool is_reserved_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod);
/// Adds the pod to `status.reservedFor`, unless it is listed already.
void reserve_for(resourcev1::ResourceClaim& claim, const corev1::Pod& pod);

}  // namespace trireme::api
