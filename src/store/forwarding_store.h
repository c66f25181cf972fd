#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "store/store.h"

namespace trireme::store {

/// Passes every call on to another store. A layer overrides the calls that it changes.
class ForwardingStore : public Store {
 public:
  explicit ForwardingStore(std::shared_ptr<Store> inner) : inner_(std::move(inner)) {}

  Result<RangeResult> range(std::string_view start, std::string_view end, const RangeOptions& options) override {
    return inner_->range(start, end, options);
  }
  Result<Revision> put(std::string_view key, SharedBytes value, Revision expected, LeaseId lease) override {
    return inner_->put(key, std::move(value), expected, lease);
  }
  Result<Revision> remove(std::string_view key, Revision expected) override { return inner_->remove(key, expected); }
  Result<std::unique_ptr<Watch>> watch(std::string_view start, std::string_view end, Revision after,
                                       std::shared_ptr<WatchSink> sink) override {
    return inner_->watch(start, end, after, std::move(sink));
  }
  Result<Revision> current_revision() override { return inner_->current_revision(); }
  Status compact(Revision revision) override { return inner_->compact(revision); }
  Result<LeaseId> grant_lease(int64_t ttl_seconds) override { return inner_->grant_lease(ttl_seconds); }
  Status keep_alive(LeaseId lease) override { return inner_->keep_alive(lease); }
  Status revoke_lease(LeaseId lease) override { return inner_->revoke_lease(lease); }
  Result<int64_t> size_bytes() override { return inner_->size_bytes(); }

 protected:
  const std::shared_ptr<Store> inner_;
};

}  // namespace trireme::store
