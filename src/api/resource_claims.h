#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "api/types/corev1.h"
#include "api/types/resourcev1.h"

/// How pods and ResourceClaims refer to each other.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/
namespace trireme::api {

/// The name of the ResourceClaim that an entry of `spec.resourceClaims` refers to: empty when the pod needs none for
/// it, nothing while the claim of a template has not been created yet.
std::optional<std::string> resource_claim_name(const corev1::Pod& pod, const corev1::PodResourceClaim& entry);
bool uses_resource_claim(const corev1::Pod& pod, std::string_view name);

/// Whether the claim was created from a template for this pod.
bool is_generated_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod);
bool is_reserved_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod);
/// Adds the pod to `status.reservedFor`, unless it is listed already.
void reserve_for(resourcev1::ResourceClaim& claim, const corev1::Pod& pod);

}  // namespace trireme::api
