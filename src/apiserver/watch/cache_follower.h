#pragma once

#include <functional>
#include <memory>

#include "apiserver/watch/caches.h"
#include "apiserver/watch/object_tree.h"

namespace trireme::apiserver {

/// Keeps an index in step with the cache of one resource. The index catches up when it is read, so a write costs it
/// nothing and a read costs what has changed. The owner serializes the calls of `catch_up`.
class CacheFollower {
 public:
  /// `before` or `after` is null where an object was created or deleted.
  using Apply = std::function<void(const CachedPointer& before, const CachedPointer& after)>;
  CacheFollower(std::shared_ptr<Caches> caches, const api::ResourceInfo& resource, std::function<void()> clear,
                Apply apply)
      : caches_(std::move(caches)), resource_(resource), clear_(std::move(clear)), apply_(std::move(apply)) {}

  /// The cache, once it is as new as `Caches::list` would be. Thread-safe, because it may wait.
  Result<std::shared_ptr<ResourceCache>> recent_cache() const;
  /// Applies the changes since the last call, or clears the index and adds all objects if some changes are forgotten.
  /// Returns the objects that the index now describes.
  ObjectTree catch_up(const std::shared_ptr<ResourceCache>& cache);

 private:
  const std::shared_ptr<Caches> caches_;
  const api::ResourceInfo& resource_;
  const std::function<void()> clear_;
  const Apply apply_;
  std::weak_ptr<ResourceCache> followed_;  ///< A cache that breaks is replaced by one with another history.
  store::Revision applied_ = 0;
};

}  // namespace trireme::apiserver
