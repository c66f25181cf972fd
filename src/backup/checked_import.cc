#include "backup/checked_import.h"

#include <fmt/format.h>

#include "base/hash.h"

namespace trireme::backup {

void StateDigest::add(const store::SnapshotEntry& entry) {
  if (entry.ttl_seconds > 0 || !entry.key.starts_with("/registry/")) return;
  ++count_;
  sum_ += fnv1a_64(entry.key) * (fnv1a_64(*entry.value) | 1);
}

Status StateDigest::check(Result<std::unique_ptr<store::Snapshot>> stored) const {
  TRY(stored.status());
  StateDigest found;
  for (;;) {
    TRY_ASSIGN(const std::vector<store::SnapshotEntry> entries, (*stored)->next());
    if (entries.empty()) break;
    for (const store::SnapshotEntry& entry : entries) found.add(entry);
  }
  if (found.count_ == count_ && found.sum_ == sum_) return {};
  return Status::internal(
      fmt::format("the {} objects that were read back are not the {} that were written: stop all other servers of "
                  "this store, check the disk, and repeat the command",
                  found.count_, count_));
}

Status CheckedImport::add(const store::SnapshotEntry& entry) {
  store::SnapshotEntry changed = entry;
  TRY_ASSIGN(const bool is_wanted, filter_ ? filter_(changed) : Result<bool>(true));
  if (!is_wanted) {
    ++left_out_;
    return {};
  }
  digest_.add(changed);
  return next_.add(changed);
}

}  // namespace trireme::backup
