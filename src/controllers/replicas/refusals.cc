#include "controllers/replicas/refusals.h"

#include <algorithm>

#include "api/version_number.h"

namespace trireme::controllers {

std::vector<PodPointer> refused_pods(const std::string& owner, std::span<const PodPointer> pods) {
  std::vector<PodPointer> out;
  for (const PodPointer& pod : pods) {
    if (!was_refused(*pod)) continue;
    const auto* controller = controller_of(pod->metadata);
    if (controller && controller->uid == owner) out.push_back(pod);
  }
  return out;
}

Refusals::Pause Refusals::pause(const std::string& owner, std::span<const PodPointer> refused, Duration now) {
  if (refused.empty()) return {};
  const std::lock_guard lock(mutex_);
  uint64_t& replaced = replaced_[owner];
  uint64_t newest = replaced;
  size_t fresh = 0;
  for (const PodPointer& pod : refused) {
    const uint64_t version = api::version_number(pod->metadata.resource_version);
    if (version > replaced) ++fresh;
    newest = std::max(newest, version);
  }
  if (fresh == 0) return {};
  if (const Duration left = backoff_.take(owner, now); left > Duration::zero()) return {fresh, left};
  replaced = newest;
  return {};
}

void Refusals::forget(const std::string& owner) {
  const std::lock_guard lock(mutex_);
  replaced_.erase(owner);
}

}  // namespace trireme::controllers
