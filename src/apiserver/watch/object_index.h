#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "apiserver/watch/cache_follower.h"

namespace trireme::apiserver {

/// Finds the objects of one resource by terms that are derived from each, such as the subjects of a binding.
/// The index holds keys, not objects. Thread-safe.
class ObjectIndex {
 public:
  using TermsOf = std::function<std::vector<std::string>(const api::Object&)>;
  ObjectIndex(std::shared_ptr<Caches> caches, const api::ResourceInfo& resource, TermsOf terms_of);

  /// The objects that have `term`, in the order of their keys, and as new as those of `Caches::list`.
  Result<std::vector<CachedPointer>> find(const std::string& term);

 private:
  void apply(const CachedPointer& before, const CachedPointer& after);

  const TermsOf terms_of_;
  std::mutex mutex_;
  CacheFollower follower_;
  std::unordered_map<std::string, std::vector<std::string>> keys_;  ///< By term; sorted.
};

}  // namespace trireme::apiserver
