#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>

#include "store/store.h"

namespace trireme::store {

/// Counts the bytes of an embedded store: those of its current entries, and those of the old versions that wait for a
/// compaction. The store's writer keeps it; any thread may call `current_bytes`.
class SpaceLedger {
 public:
  /// What a version takes besides its value and its key: a row and an index entry.
  static constexpr int64_t kRowBytes = 64;

  /// `old_limit`: the store compacts by itself when its old versions take more bytes.
  explicit SpaceLedger(int64_t old_limit) : old_limit_(old_limit) {}

  int64_t current_bytes() const { return current_.load(std::memory_order_relaxed); }
  int64_t old_bytes() const { return superseded_ - swept_; }
  bool has_too_many_old() const { return old_bytes() > old_limit_; }

  /// The writes up to `revision` were committed. They have `added` the bytes of their rows, and have `superseded` the
  /// bytes that a compaction will delete: earlier versions, and the rows of deletions.
  void committed(Revision revision, int64_t added, int64_t superseded) {
    current_.fetch_add(added - superseded, std::memory_order_relaxed);
    superseded_ += superseded;
    const int64_t marked = marks_.empty() ? swept_ : marks_.back().superseded;
    if (superseded_ - marked > old_limit_ / kMarks) marks_.push_back({revision, superseded_});
  }

  /// A compaction has deleted what the writes up to `revision` have superseded.
  void swept(Revision revision) {
    for (; !marks_.empty() && marks_.front().revision <= revision; marks_.pop_front()) {
      swept_ = marks_.front().superseded;
    }
  }

  /// While there are too many old versions: the oldest revision whose compaction leaves half of the limit at most.
  std::optional<Revision> compaction_due() const {
    if (!has_too_many_old()) return std::nullopt;
    for (const Mark& mark : marks_) {
      if (superseded_ - mark.superseded <= old_limit_ / 2) return mark.revision;
    }
    return std::nullopt;
  }

 private:
  static constexpr int64_t kMarks = 16;  ///< Within one limit's worth of old versions.

  struct Mark {
    Revision revision = 0;
    int64_t superseded = 0;  ///< `superseded_` after this revision.
  };

  const int64_t old_limit_;
  std::atomic<int64_t> current_ = 0;
  int64_t superseded_ = 0;  ///< Only grows.
  int64_t swept_ = 0;       ///< The part of `superseded_` that was deleted.
  std::deque<Mark> marks_;
};

}  // namespace trireme::store
