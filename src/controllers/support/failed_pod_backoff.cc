#include "controllers/support/failed_pod_backoff.h"

#include <algorithm>

#include "base/doubling.h"

namespace trireme::controllers {

namespace {

constexpr Duration kFirstDelay = std::chrono::seconds(1);

}  // namespace

Duration FailedPodBackoff::take(const std::string& key, Duration now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(entries_, [&](const auto& each) { return now - each.second.last > 2 * longest_; });
  const auto [entry, fresh] = entries_.try_emplace(key, Entry{kFirstDelay, now});
  if (fresh) return Duration::zero();
  Entry& known = entry->second;
  const Duration due = known.last + known.delay;
  if (now < due) return due - now;
  known = {doubled(known.delay, longest_), now};
  return Duration::zero();
}

}  // namespace trireme::controllers
