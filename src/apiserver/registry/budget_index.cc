#include "apiserver/registry/budget_index.h"

#include "api/pod_selectors.h"
#include "apiserver/watch/resource_cache.h"

namespace trireme::apiserver {

using api::policyv1::PodDisruptionBudget;

BudgetIndex::BudgetIndex(std::shared_ptr<Caches> caches)
    : follower_(
          std::move(caches), api::resource_of<PodDisruptionBudget>(), [this] { selectors_ = {}; },
          std::bind_front(&BudgetIndex::apply, this)) {}

void BudgetIndex::apply(const CachedPointer& before, const CachedPointer& after) {
  if (!after) return selectors_.erase(before->metadata().namespace_, before->metadata().name);
  const auto& budget = *after->object().as<PodDisruptionBudget>();
  selectors_.set(budget.metadata.namespace_, budget.metadata.name, api::budget_selector(budget));
}

Result<std::vector<std::shared_ptr<const PodDisruptionBudget>>> BudgetIndex::budgets_of(
    const api::metav1::ObjectMeta& pod) {
  TRY_ASSIGN(const auto cache, follower_.recent_cache());
  const std::lock_guard lock(mutex_);
  const ObjectTree tree = follower_.catch_up(cache);
  std::vector<std::shared_ptr<const PodDisruptionBudget>> budgets;
  for (const std::string& name : selectors_.matching(pod.namespace_, pod.labels)) {
    const CachedPointer budget = tree.find(object_key(cache->prefix(), cache->resource(), pod.namespace_, name));
    budgets.emplace_back(budget, budget->object().as<PodDisruptionBudget>());
  }
  return budgets;
}

}  // namespace trireme::apiserver
