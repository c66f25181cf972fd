#include "client/volume_index.h"

#include <algorithm>
#include <iterator>

#include "api/volumes.h"

namespace trireme::client {
namespace {

using api::corev1::PersistentVolume;

/// By "namespace/name" of the claim, or else by the class, whose name has no slash.
constexpr std::string_view kByClaimOrClass = "claim-or-class";

}  // namespace

void index_claimable_volumes(Informer<PersistentVolume>& volumes) {
  volumes.add_index(std::string(kByClaimOrClass), [](const PersistentVolume& volume) -> std::vector<std::string> {
    const auto& claim = volume.spec.claim_ref;
    return {claim ? claim->namespace_ + "/" + claim->name : api::class_of(volume)};
  });
}

std::vector<std::shared_ptr<const PersistentVolume>> reserved_volumes(const Informer<PersistentVolume>& volumes,
                                                                      const api::corev1::PersistentVolumeClaim& claim) {
  return volumes.by_index(kByClaimOrClass, key_of(claim.metadata));
}

std::vector<std::shared_ptr<const PersistentVolume>> claimable_volumes(
    const Informer<PersistentVolume>& volumes, const api::corev1::PersistentVolumeClaim& claim) {
  // In this order, because a volume that is reserved for the claim between the two reads must not be missed.
  auto free = volumes.by_index(kByClaimOrClass, api::class_of(claim));
  const auto reserved = reserved_volumes(volumes, claim);
  if (reserved.empty()) return free;
  std::vector<std::shared_ptr<const PersistentVolume>> all;
  std::merge(reserved.begin(), reserved.end(), free.begin(), free.end(), std::back_inserter(all),
             [](const auto& a, const auto& b) { return a->metadata.name < b->metadata.name; });
  return all;
}

}  // namespace trireme::client
