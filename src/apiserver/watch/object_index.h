#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "apiserver/watch/caches.h"

namespace trireme::apiserver {

/// Finds the objects of one resource by terms that are derived from each, such as the subjects of a binding.
///
/// A lookup first applies the changes since the last one, so a write costs nothing here and a lookup costs what has
/// changed. The index holds keys, not objects. Thread-safe.
class ObjectIndex {
 public:
  using TermsOf = std::function<std::vector<std::string>(const api::Object&)>;
  ObjectIndex(std::shared_ptr<Caches> caches, const api::ResourceInfo& resource, TermsOf terms_of)
      : caches_(std::move(caches)), resource_(resource), terms_of_(std::move(terms_of)) {}

  /// The objects that have `term`, in the order of their keys, and as new as those of `Caches::list`.
  Result<std::vector<CachedPointer>> find(const std::string& term);

 private:
  void apply(const CachedPointer& before, const CachedPointer& after);

  const std::shared_ptr<Caches> caches_;
  const api::ResourceInfo& resource_;
  const TermsOf terms_of_;
  std::mutex mutex_;
  std::weak_ptr<ResourceCache> followed_;  ///< A cache that breaks is replaced by one with another history.
  store::Revision indexed_ = 0;
  std::unordered_map<std::string, std::vector<std::string>> keys_;  ///< By term; sorted.
};

}  // namespace trireme::apiserver
