#include "api/resource_claims.h"

#include <algorithm>

namespace trireme::api {

std::optional<std::string> resource_claim_name(const corev1::Pod& pod, const corev1::PodResourceClaim& entry) {
  if (entry.resource_claim_name) return *entry.resource_claim_name;
  const auto& statuses = pod.status.resource_claim_statuses;
  const auto status = std::ranges::find(statuses, entry.name, &corev1::PodResourceClaimStatus::name);
  if (status == statuses.end()) return std::nullopt;
  return status->resource_claim_name.value_or("");
}

bool uses_resource_claim(const corev1::Pod& pod, std::string_view name) {
  return std::ranges::any_of(pod.spec.resource_claims,
                             [&](const auto& entry) { return resource_claim_name(pod, entry) == name; });
}

bool is_generated_for(const resourcev1::ResourceClaim& claim, const corev1::Pod& pod) {
  return std::ranges::any_of(claim.metadata.owner_references, [&](const metav1::OwnerReference& owner) {
    return owner.controller.value_or(false) && owner.uid == pod.metadata.uid;
  });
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
