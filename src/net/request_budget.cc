#include "net/request_budget.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace trireme::net {

RequestBudget::Share::Share(std::shared_ptr<RequestBudget> budget, std::function<void()> evict)
    : budget_(std::move(budget)), evict_(std::move(evict)) {
  const std::lock_guard lock(budget_->mutex_);
  enter("");
}

RequestBudget::Share::~Share() {
  const std::lock_guard lock(budget_->mutex_);
  leave();
}

void RequestBudget::Share::enter(const std::string& caller) {
  account_ = budget_->accounts_.try_emplace(caller).first;
  place_ = account_->second.shares.insert(account_->second.shares.end(), this);
  counted_ = true;
}

void RequestBudget::Share::leave() {
  if (!std::exchange(counted_, false)) return;
  Account& account = account_->second;
  account.bytes -= bytes_;
  budget_->used_ -= std::exchange(bytes_, 0);
  account.shares.erase(place_);
  if (account.shares.empty() && !account_->first.empty()) budget_->accounts_.erase(account_);
}

bool RequestBudget::Share::grow(size_t bytes) {
  std::vector<std::function<void()>> evictions;
  std::unique_lock lock(budget_->mutex_);
  if (!counted_) return false;
  bytes_ += bytes;
  account_->second.bytes += bytes;
  budget_->used_ += bytes;
  while (Share* evicted = counted_ ? budget_->next_to_evict(*this) : nullptr) {
    evicted->leave();
    if (evicted != this) evictions.push_back(std::move(evicted->evict_));
  }
  const bool fits = counted_;
  lock.unlock();
  for (const auto& evict : evictions) evict();
  return fits;
}

bool RequestBudget::Share::assign(const std::string& caller) {
  std::unique_lock lock(budget_->mutex_);
  if (!counted_) return false;
  const size_t bytes = bytes_;
  leave();
  enter(caller);
  lock.unlock();
  return grow(bytes);
}

bool RequestBudget::Share::evicted() const {
  const std::lock_guard lock(budget_->mutex_);
  return !counted_;
}

void RequestBudget::Share::on_eviction(std::function<void()> evict) {
  const std::lock_guard lock(budget_->mutex_);
  evict_ = std::move(evict);
}

RequestBudget::Share* RequestBudget::next_to_evict(Share& growing) {
  const auto oldest = [](const Account& account) -> Share* {
    const auto found = std::ranges::find_if(account.shares, [](const Share* share) { return bool(share->evict_); });
    return found == account.shares.end() ? nullptr : *found;
  };
  const auto& [caller, own] = *growing.account_;
  const bool over_own_limit = own.bytes > limit_ / (caller.empty() ? 4 : 2);
  if (!over_own_limit && used_ <= limit_) return nullptr;
  Share* chosen = caller.empty() ? oldest(own) : nullptr;
  if (!over_own_limit) {
    size_t most = own.bytes;
    for (const auto& [name, account] : accounts_) {
      Share* candidate = account.bytes > most ? oldest(account) : nullptr;
      if (candidate == nullptr) continue;
      most = account.bytes;
      chosen = candidate;
    }
  }
  return chosen != nullptr ? chosen : &growing;
}

}  // namespace trireme::net
