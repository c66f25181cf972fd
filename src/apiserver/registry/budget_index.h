#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "api/selector_index.h"
#include "api/types/policyv1.h"
#include "apiserver/watch/cache_follower.h"

namespace trireme::apiserver {

/// Finds the disruption budgets that select a pod. Thread-safe.
class BudgetIndex {
 public:
  explicit BudgetIndex(std::shared_ptr<Caches> caches);

  Result<std::vector<std::shared_ptr<const api::policyv1::PodDisruptionBudget>>> budgets_of(
      const api::metav1::ObjectMeta& pod);

 private:
  void apply(const CachedPointer& before, const CachedPointer& after);

  std::mutex mutex_;
  CacheFollower follower_;
  api::SelectorIndex selectors_;
};

}  // namespace trireme::apiserver
