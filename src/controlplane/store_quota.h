#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "store/space_ledger.h"
#include "store/store.h"

/// The embedded store's quota. It counts the current objects only, so each deletion makes room at once.
namespace trireme::controlplane {

/// Which room a write may use while the store is at its quota. The reserve lies above the quota.
enum class QuotaClaim : uint8_t {
  kNone,          ///< It adds data, and is refused.
  kHalfReserve,   ///< It keeps workloads running or lets them end, but any user can cause it: status, leases.
  kWholeReserve,  ///< The control plane, a node or the end of a pod or namespace depends on it.
  kAlways,        ///< It frees room or is a step of a deletion, which an object takes a bounded number of.
};

/// For the write that replaces `before` (null: none) by `after`, both unencrypted.
QuotaClaim quota_claim(std::string_view key, const std::string* before, const std::string& after);

/// `inner`, refusing puts as `quota_claim` says once `space` counts `quota` bytes. The refusal is a `store_full`.
std::shared_ptr<store::Store> with_quota(std::shared_ptr<store::Store> inner,
                                         std::shared_ptr<const store::SpaceLedger> space, int64_t quota);

/// `inner`, refusing the puts of QuotaClaim::kNone while the disk of `file` is full. That leaves the store's reserve of
/// space to deletions, and to what keeps the cluster running.
std::shared_ptr<store::Store> with_disk_guard(std::shared_ptr<store::Store> inner, std::string file,
                                              std::shared_ptr<Clock> clock);

}  // namespace trireme::controlplane
