#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "store/snapshot.h"

namespace trireme::backup {

/// Sees each entry on its way into another store. It may change the value, and returns false to leave it out.
using EntryFilter = std::function<Result<bool>(store::SnapshotEntry& entry)>;

/// A sum over the keys and values of a cluster's objects. Entries with a lease do not count, because they may expire.
class StateDigest {
 public:
  void add(const store::SnapshotEntry& entry);
  /// Reads a store back, and fails unless it has exactly the entries that were added.
  Status check(Result<std::unique_ptr<store::Snapshot>> stored) const;

 private:
  int64_t count_ = 0;
  uint64_t sum_ = 0;
};

/// Passes entries through `filter`, which may be null, and adds those that reach `next` to `digest`.
class CheckedImport final : public store::Import {
 public:
  CheckedImport(store::Import& next, EntryFilter filter, StateDigest& digest)
      : next_(next), filter_(std::move(filter)), digest_(digest) {}

  Status add(const store::SnapshotEntry& entry) override;
  Result<store::Revision> finish() override { return next_.finish(); }
  int64_t left_out() const { return left_out_; }

 private:
  store::Import& next_;
  const EntryFilter filter_;
  StateDigest& digest_;
  int64_t left_out_ = 0;
};

}  // namespace trireme::backup
