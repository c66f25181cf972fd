#include "recovery/stale_reports.h"

#include <utility>

#include "api/types/corev1.h"
#include "apiserver/watch/cached_object.h"
#include "health/reports.h"

namespace trireme::recovery {

backup::EntryFilter without_stale_reports(backup::EntryFilter next) {
  return [next = std::move(next)](store::SnapshotEntry& entry) -> Result<bool> {
    const bool is_marked =
        (entry.key.starts_with("/registry/leases/kube-system/") || entry.key.starts_with("/registry/minions/")) &&
        entry.value->contains(health::kProblemsKey);
    if (is_marked && entry.key.starts_with("/registry/leases/")) return false;
    if (is_marked) {
      if (auto node = apiserver::decode_stored(api::resource_of<api::corev1::Node>(), *entry.value); node.ok()) {
        api::metav1::ObjectMeta& metadata = node->as<api::corev1::Node>()->metadata;
        metadata.labels.erase(health::kProblemsKey);
        metadata.annotations.erase(health::kProblemsKey);
        entry.value = share(apiserver::encode_stored(*node));
      }
    }
    return next ? next(entry) : true;
  };
}

}  // namespace trireme::recovery
