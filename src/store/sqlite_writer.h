#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "linux/reserve_file.h"
#include "store/lease_book.h"
#include "store/space_ledger.h"
#include "store/sqlite_db.h"
#include "store/sqlite_store.h"
#include "store/store.h"
#include "store/watch_hub.h"
#include "store/write_note.h"

namespace trireme::store::sqlite {

/// The one thread that writes the database. Requests that wait together are committed together, in the order of their
/// arrival, with one sync of the disk; each caller gets its own answer after the commit. Compaction runs on the same
/// thread in small steps between the commits.
class Writer {
 public:
  /// Reads the store's state. `db` is the writer's own from here on. `clock` tells when a write was made.
  /// `space` may be null. `reserve` must outlive the writer.
  static Result<std::unique_ptr<Writer>> open(std::unique_ptr<Connection> db, PastOptions past,
                                              std::shared_ptr<SpaceLedger> space, const linux::ReserveFile& reserve,
                                              std::shared_ptr<Clock> clock);

  ~Writer();
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  /// To be called once, before any request. Grants the stored leases in `leases`, which may call `expire_lease` from
  /// then on. After a commit and before the callers are answered, the events go to `hub`. Both outlive the writer.
  Status start(LeaseBook& leases, WatchHub& hub);

  /// The newest committed revision.
  Revision current() const { return current_.load(std::memory_order_acquire); }

  Result<Revision> put(std::string_view key, SharedBytes value, Revision expected, LeaseId lease);
  Result<Revision> remove(std::string_view key, Revision expected);
  Result<LeaseId> grant_lease(int64_t ttl_seconds);
  Status revoke_lease(LeaseId lease);
  /// Returns when the space is reclaimed; reads below `revision` fail long before.
  Status compact(Revision revision);

  /// Deletes the lease and its keys soon, without waiting; tries again later if the disk is full.
  void expire_lease(LeaseId lease);

 private:
  struct Request;
  using RequestPtr = std::shared_ptr<Request>;

  /// One version of a key as the database has it; mod 0 when the key is absent.
  struct Latest {
    Revision mod = 0;
    Revision create = 0;
    LeaseId lease = 0;
  };

  /// What a transaction will have done once it is committed.
  struct Effects {
    struct Move {
      std::string key;
      LeaseId from = 0;
      LeaseId to = 0;
    };
    Revision current = 0;
    std::vector<Event> events;
    std::vector<Move> moves;
    int64_t added_bytes = 0;  ///< As SpaceLedger::committed counts them.
    int64_t superseded_bytes = 0;
  };

  Writer(std::unique_ptr<Connection> db, PastOptions past, std::shared_ptr<SpaceLedger> space,
         const linux::ReserveFile& reserve, std::shared_ptr<Clock> clock)
      : db_(std::move(db)),
        past_(std::move(past)),
        space_(std::move(space)),
        reserve_(reserve),
        clock_(std::move(clock)) {}

  Status prepare();
  Status load();
  Status load_leases();
  Status load_space();
  /// Saves the ledger's counts of the last commit, inside a transaction.
  Status save_space();
  Result<int64_t> submit(RequestPtr request);
  static void answer(Request& request, Result<int64_t> outcome);

  void run(std::stop_token stop);
  std::vector<RequestPtr> take_batch(std::stop_token stop);
  void commit_batch(const std::vector<RequestPtr>& batch);
  void note_outcome(const Status& failure);
  void note_slowness(Duration taken);
  void checkpoint_if_due();
  /// After the disk was too full for a transaction. `attempt` counts from 0. False if there is no more to free.
  bool make_room(int attempt);

  // In a transaction. The outer status is a failure of the database, the inner result the request's answer.
  Status apply(Request& request, Effects& effects);
  Status apply_put(Request& request, Effects& effects);
  Status apply_remove(Request& request, Effects& effects);
  Status apply_grant(Request& request);
  Status apply_revoke(Request& request, Effects& effects);
  Status apply_compact(Request& request, const Effects& effects);
  Result<Latest> read_latest(std::string_view key);
  /// Replaces `latest` with `fresh`, which is a deletion when it has no `value`.
  Status write(std::string_view key, const Latest& latest, const Latest& fresh, SharedBytes value, Effects& effects,
               const WriteNote& note = {});

  Status count_bytes(std::string_view key, const Latest& latest, const SharedBytes& value, Effects& effects);

  // Compaction, in sqlite_compaction.cc.
  struct SweptRow {
    Revision revision = 0, create = 0, previous = 0;
    int64_t written = 0;
    std::string key;
    WriteNote note;
  };
  bool sweeping() const { return swept_ + 1 < sweep_target_ || vacuuming_; }
  void compact_if_crowded();
  void sweep_step();
  Status sweep_chunk();
  /// Takes a version out of the history because the write in `row` has replaced or deleted it.
  Status retire(const SweptRow& row, int64_t& moved_bytes);
  Result<bool> must_erase(const SweptRow& row);
  /// Deletes the rows of `past` that PastOptions::must_erase names.
  Status erase_past();
  Status forget_past();
  Status vacuum_chunk();
  void finish_sweep(const Status& status);

  std::unique_ptr<Connection> db_;  // before its statements
  const PastOptions past_;
  const std::shared_ptr<SpaceLedger> space_;  // may be null
  Revision space_saved_at_ = 0;
  const linux::ReserveFile& reserve_;
  const std::shared_ptr<Clock> clock_;
  LeaseBook* leases_ = nullptr;
  WatchHub* hub_ = nullptr;
  Statement begin_, commit_, latest_, insert_, insert_lease_, delete_lease_;
  Statement set_meta_, save_space_, sweep_rows_, delete_row_, value_size_, value_head_;
  Statement keep_past_, thin_past_, oldest_past_, delete_past_;

  std::atomic<Revision> current_ = 1;
  std::mutex mutex_;
  std::condition_variable_any wake_;
  std::deque<RequestPtr> queue_;

  // The writer thread's own.
  Revision compacted_ = 0;     // reads below fail
  Revision swept_ = 0;         // what compaction has to look at begins after this revision
  Revision sweep_target_ = 0;  // and ends with this one
  bool vacuuming_ = false;
  bool erased_ = false;     // the log may still hold a version that must leave no trace
  int64_t past_bytes_ = 0;  // of the values in the table `past`
  int64_t now_ = 0;         // Unix seconds, of the transaction under way
  bool failing_ = false;
  bool crowded_ = false;                 // the last commit had several requests
  std::optional<Duration> slow_noted_;   // when a slow commit was logged last
  std::vector<RequestPtr> compactions_;  // wait for the end of the sweep

  std::jthread thread_;
};

}  // namespace trireme::store::sqlite
