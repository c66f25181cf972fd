#include "controlplane/store_quota.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "api/value.h"
#include "backup/stored_object.h"
#include "base/log.h"
#include "linux/reserve_file.h"
#include "store/checks.h"
#include "store/forwarding_store.h"

namespace trireme::controlplane {
namespace {

constexpr int64_t kDeletionGrowth = 4 << 10;  ///< Bytes that one step of a deletion may add.
constexpr int64_t kReserveGrowth = 64 << 10;  ///< Bytes that one write may take from the reserve.
constexpr int64_t kSmallestReserve = 8 << 20;
constexpr int64_t kReserveShare = 8;  ///< The reserve is this fraction of the quota.

/// What a server or a node writes when it starts, also after an upgrade.
constexpr std::string_view kSystemKeys[] = {"/trireme/",
                                            "/registry/apiregistration.k8s.io/",
                                            "/registry/certificatesigningrequests/",
                                            "/registry/clusterrolebindings/",
                                            "/registry/clusterroles/",
                                            "/registry/csinodes/",
                                            "/registry/flowschemas/",
                                            "/registry/ingressclasses/",
                                            "/registry/minions/",
                                            "/registry/priorityclasses/",
                                            "/registry/prioritylevelconfigurations/",
                                            "/registry/servicecidrs/",
                                            "/registry/storageclasses/"};
constexpr std::string_view kSystemNamespaces[] = {"kube-system", "kube-public", "kube-node-lease"};
/// What running workloads depend on, and the object by which an administrator stops the growth.
constexpr std::string_view kUpkeepKeys[] = {"/registry/endpointslices/", "/registry/ipaddresses/",
                                            "/registry/leases/",         "/registry/ranges/",
                                            "/registry/resourcequotas/", "/registry/services/endpoints/"};

template <size_t N>
bool starts_with_any(std::string_view key, const std::string_view (&prefixes)[N]) {
  return std::ranges::any_of(prefixes, [&](std::string_view prefix) { return key.starts_with(prefix); });
}

bool is_terminating(const api::Value& object) { return !object.text_at({"metadata", "deletionTimestamp"}).empty(); }

size_t finalizer_count(const api::Value& object) {
  size_t count = 0;
  for (const std::string_view part : {"metadata", "spec"}) {
    const api::Value* list = object.at_path({part, "finalizers"});
    if (list != nullptr && list->is_array()) count += list->as_array().size();
  }
  return count;
}

/// The size of what the object's author has written, without what the server and controllers add.
size_t authored_size(api::Value object) {
  object.erase("status");
  if (api::Value* metadata = object.find("metadata")) {
    for (const std::string_view added : {"managedFields", "generation", "ownerReferences", "finalizers"})
      metadata->erase(added);
  }
  return api::to_json(object).size();
}

std::string in_mebibytes(int64_t bytes) { return fmt::format("{:.1f} MiB", static_cast<double>(bytes) / (1 << 20)); }

Result<QuotaClaim> claim_of_put(store::Store& store, std::string_view key, const std::string& value,
                                store::Revision expected) {
  const auto stored = store.get(key);
  if (!stored.ok() && !stored.status().is(Reason::kNotFound)) return stored.status();
  // A starting component must still learn that its object exists.
  const store::Revision actual = stored.ok() ? stored->mod_revision : 0;
  if (actual != expected) return store::conflict(key, expected, actual);
  return quota_claim(key, stored.ok() ? stored->value.get() : nullptr, value);
}

class DiskGuard final : public store::ForwardingStore {
 public:
  DiskGuard(std::shared_ptr<store::Store> inner, std::string file, std::shared_ptr<Clock> clock)
      : ForwardingStore(std::move(inner)), file_(std::move(file)), clock_(std::move(clock)) {}

  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override {
    if (value && is_full()) {
      TRY_ASSIGN(const QuotaClaim claim, claim_of_put(*inner_, key, *value, expected));
      if (claim == QuotaClaim::kNone)
        return store::store_full("the disk is full, nothing was written. Deleting objects and volumes still works");
    }
    return inner_->put(key, std::move(value), expected, lease);
  }

 private:
  /// A disk with room is not asked again for a moment.
  bool is_full() {
    constexpr int64_t kLeastFree = 4 << 20;
    const Duration now = clock_->monotonic();
    if (now < next_look_.load(std::memory_order_relaxed)) return false;
    if (linux::free_bytes(file_).value_or(kLeastFree) < kLeastFree) return true;
    next_look_.store(now + std::chrono::milliseconds(100), std::memory_order_relaxed);
    return false;
  }

  const std::string file_;
  const std::shared_ptr<Clock> clock_;
  std::atomic<Duration> next_look_{};
};

class QuotaStore final : public store::ForwardingStore {
 public:
  QuotaStore(std::shared_ptr<store::Store> inner, std::shared_ptr<const store::SpaceLedger> space, int64_t quota)
      : ForwardingStore(std::move(inner)),
        space_(std::move(space)),
        quota_(quota),
        reserve_begin_(std::max(quota, space_->current_bytes())),
        reserve_(std::max(quota / kReserveShare, kSmallestReserve)) {
    note_fullness(space_->current_bytes());
  }

  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override {
    const int64_t used = space_->current_bytes();
    note_fullness(used);
    if (used >= quota_ && value) TRY(admit(key, *value, expected, used));
    return inner_->put(key, std::move(value), expected, lease);
  }

 private:
  Status admit(std::string_view key, const std::string& value, store::Revision expected, int64_t used) {
    TRY_ASSIGN(const QuotaClaim claim, claim_of_put(*inner_, key, value, expected));
    const bool fits = claim == QuotaClaim::kAlways ||
                      (claim == QuotaClaim::kWholeReserve && used < reserve_begin_ + reserve_) ||
                      (claim == QuotaClaim::kHalfReserve && used < reserve_begin_ + reserve_ / 2);
    return fits ? Status() : refusal(used);
  }

  Status refusal(int64_t used) const {
    return store::store_full(
        fmt::format("the store is full: its objects take {}, and its quota is {}. Delete objects, or restart the "
                    "server with a larger --store-quota",
                    in_mebibytes(used), in_mebibytes(quota_)));
  }

  void note_fullness(int64_t used) {
    const bool full = used >= quota_;
    if (full == full_.load(std::memory_order_relaxed) || full_.exchange(full) == full) return;
    if (full) {
      log::error("Writes that add data are refused", {{"reason", refusal(used).message()}});
    } else {
      log::info("The store is below its quota again");
    }
  }

  const std::shared_ptr<const store::SpaceLedger> space_;
  const int64_t quota_;
  const int64_t reserve_begin_;  ///< A store that starts above its quota has its whole reserve, too.
  const int64_t reserve_;
  std::atomic<bool> full_ = false;
};

}  // namespace

QuotaClaim quota_claim(std::string_view key, const std::string* before, const std::string& after) {
  const int64_t growth = std::ssize(after) - (before == nullptr ? 0 : std::ssize(*before));
  if (before != nullptr && growth <= 0) return QuotaClaim::kAlways;
  if (growth > kReserveGrowth || key.starts_with("/registry/events/")) return QuotaClaim::kNone;
  const api::Value fresh = backup::stored_object(after).value_or({});
  const api::Value old = before == nullptr ? api::Value() : backup::stored_object(*before).value_or({});
  if (is_terminating(fresh) && !old.is_null()) {
    const bool is_step = !is_terminating(old) || finalizer_count(fresh) < finalizer_count(old);
    if (is_step && growth <= kDeletionGrowth) return QuotaClaim::kAlways;
  }
  if (starts_with_any(key, kSystemKeys) ||
      std::ranges::count(kSystemNamespaces, fresh.text_at({"metadata", "namespace"})) > 0) {
    return QuotaClaim::kWholeReserve;
  }
  if (starts_with_any(key, kUpkeepKeys)) return QuotaClaim::kHalfReserve;
  if (old.is_null()) return QuotaClaim::kNone;
  const bool adds_data = authored_size(fresh) > authored_size(old);
  if (!is_terminating(fresh)) return adds_data ? QuotaClaim::kNone : QuotaClaim::kHalfReserve;
  const bool ends_workload = key.starts_with("/registry/pods/") || key.starts_with("/registry/namespaces/");
  return ends_workload && !adds_data ? QuotaClaim::kWholeReserve : QuotaClaim::kHalfReserve;
}

std::shared_ptr<store::Store> with_quota(std::shared_ptr<store::Store> inner,
                                         std::shared_ptr<const store::SpaceLedger> space, int64_t quota) {
  return std::make_shared<QuotaStore>(std::move(inner), std::move(space), quota);
}

std::shared_ptr<store::Store> with_disk_guard(std::shared_ptr<store::Store> inner, std::string file,
                                              std::shared_ptr<Clock> clock) {
  return std::make_shared<DiskGuard>(std::move(inner), std::move(file), std::move(clock));
}

}  // namespace trireme::controlplane
