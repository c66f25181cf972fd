#include "apiserver/watch/cache_follower.h"

#include "apiserver/watch/resource_cache.h"

namespace trireme::apiserver {

Result<std::shared_ptr<ResourceCache>> CacheFollower::recent_cache() const { return caches_->recent(resource_); }

ObjectTree CacheFollower::catch_up(const std::shared_ptr<ResourceCache>& cache) {
  const bool is_followed = followed_.lock() == cache;
  ResourceCache::Delta delta = cache->since(is_followed ? std::optional(applied_) : std::nullopt);
  if (delta.changes) {
    for (const ChangePointer& change : *delta.changes) apply_(change->before, change->after);
  } else {
    clear_();
    ObjectTree::Cursor cursor(delta.snapshot.tree, "", "");
    while (const CachedPointer* object = cursor.next()) apply_(nullptr, *object);
    followed_ = cache;
  }
  applied_ = delta.snapshot.revision;
  return std::move(delta.snapshot.tree);
}

}  // namespace trireme::apiserver
