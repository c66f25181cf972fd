#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "apiserver/watch/caches.h"

namespace trireme::apiserver {

/// A value that is computed from all objects of some resources, and again at the first use after one has changed.
/// Thread-safe.
template <typename T>
class Derived {
 public:
  Derived(std::shared_ptr<Caches> caches, std::vector<const api::ResourceInfo*> resources,
          std::function<Result<T>(Caches&)> compute)
      : caches_(std::move(caches)), resources_(std::move(resources)), compute_(std::move(compute)) {}

  Result<std::shared_ptr<const T>> get() {
    store::Revision sum = 0;  // grows with every change
    for (const api::ResourceInfo* resource : resources_) {
      TRY_ASSIGN(const store::Revision changed, caches_->changed_at(*resource));
      sum += changed;
    }
    const std::lock_guard lock(mutex_);
    if (sum > computed_at_) {
      TRY_ASSIGN(T value, compute_(*caches_));
      value_ = std::make_shared<const T>(std::move(value));
      computed_at_ = sum;
    }
    return value_;
  }

 private:
  const std::shared_ptr<Caches> caches_;
  const std::vector<const api::ResourceInfo*> resources_;
  const std::function<Result<T>(Caches&)> compute_;
  std::mutex mutex_;
  store::Revision computed_at_ = -1;
  std::shared_ptr<const T> value_;
};

}  // namespace trireme::apiserver
