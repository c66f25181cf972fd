#include "store/snapshot.h"

#include <algorithm>
#include <utility>

namespace trireme::store {
namespace {

constexpr std::size_t kPageBytes = 4u << 20;
constexpr int64_t kFirstPage = 16;  // Each value may have 1.5 MiB.
constexpr int64_t kLargestPage = 500;

constexpr int64_t kUnknownTtlSeconds = 3600;

class PagedSnapshot final : public Snapshot {
 public:
  PagedSnapshot(Store& store, Revision revision) : store_(store), revision_(revision) {}

  Revision revision() const override { return revision_; }

  Result<std::vector<SnapshotEntry>> next() override {
    std::vector<SnapshotEntry> entries;
    if (done_) return entries;
    TRY_ASSIGN(RangeResult page, store_.range(start_, "", {.limit = limit_, .revision = revision_}));
    if (page.entries.empty()) {
      done_ = true;
      return entries;
    }
    std::size_t bytes = 0;
    for (KeyValue& each : page.entries) {
      bytes += each.key.size() + (each.value ? each.value->size() : 0);
      entries.push_back(
          {std::move(each.key), std::move(each.value), each.mod_revision, each.lease == 0 ? 0 : kUnknownTtlSeconds});
    }
    start_ = entries.back().key + '\0';
    done_ = page.count <= static_cast<int64_t>(entries.size());
    // The next page has as many entries as fit, if they are as large as these.
    const auto fitting = static_cast<int64_t>(kPageBytes / std::max<std::size_t>(1, bytes / entries.size()));
    limit_ = std::clamp<int64_t>(fitting, 1, std::min(kLargestPage, limit_ * 4));
    return entries;
  }

 private:
  Store& store_;
  const Revision revision_;
  std::string start_ = std::string(1, '\0');
  int64_t limit_ = kFirstPage;
  bool done_ = false;
};

}  // namespace

Result<std::unique_ptr<Snapshot>> snapshot_of(Store& store) {
  TRY_ASSIGN(const Revision revision, store.current_revision());
  return std::unique_ptr<Snapshot>(std::make_unique<PagedSnapshot>(store, revision));
}

}  // namespace trireme::store
