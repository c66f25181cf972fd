#include "api/resource_claims.h"

#include <algorithm>

#include "api/owners.h"

namespace trireme::api {

std::vector<corev1::PodResourceClaim> claim_entries(const corev1::Pod& pod) {
  std::vector<corev1::PodResourceClaim> entries = pod.spec.resource_claims;
  if (const auto& extended = pod.status.extended_resource_claim_status)
    entries.emplace_back().resource_claim_name = extended->resource_claim_name;
  return entries;
}

bool is_provided_by_claim(const corev1::Pod& pod, std::string_view resource) {
  const auto& extended = pod.status.extended_resource_claim_status;
  return extended && std::ranges::count(extended->request_mappings, resource,
                                        &corev1::ContainerExtendedResourceRequest::resource_name) > 0;
}

std::optional<std::string> resource_claim_name(const corev1::Pod& pod, const corev1::PodResourceClaim& entry) {
  if (entry.resource_claim_name) return *entry.resource_claim_name;
  const auto& statuses = pod.status.resource_claim_statuses;
  const auto status = std::ranges::find(statuses, entry.name, &corev1::PodResourceClaimStatus::name);
  if (status == statuses.end()) return std::nullopt;
  return status->resource_claim_name.value_or("");
}

bool uses_resource_claim(const corev1::Pod& pod, std::string_view name) {
  return std::ranges::any_of(claim_entries(pod),
                             [&](const auto& entry) { return resource_claim_name(pod, entry) == name; });
}

metav1::OwnerReference claim_owner(const corev1::Pod& pod) {
  metav1::OwnerReference owner;
  owner.api_version = "v1";
  owner.kind = "Pod";
  owner.name = pod.metadata.name;
  owner.uid = pod.metadata.uid;
  owner.controller = true;
  return owner;
}

bool is_generated_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod) {
  return is_controlled_by(claim.metadata, pod.metadata);
}

bool is_extended_claim_of(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod) {
  return claim.metadata.annotations.get(resourcev1::kExtendedResourceClaimAnnotation) == "true" &&
         is_generated_for(claim, pod);
}

bool is_reserved_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod) {
  return std::ranges::count(claim.status.reserved_for, pod.metadata.uid,
                            &resourcev1::ResourceClaimConsumerReference::uid) > 0;
}

void reserve_for(resourcev1::ResourceClaim& claim, const corev1::Pod& pod) {
  if (is_reserved_for(claim, pod)) return;
  auto& consumer = claim.status.reserved_for.emplace_back();
  consumer.resource = "pods";
  consumer.name = pod.metadata.name;
  consumer.uid = pod.metadata.uid;
}

}  // namespace trireme::api
