#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string_view>
#include <thread>

#include "base/result.h"
#include "store/etcd/client.h"
#include "store/etcd/key_space.h"
#include "store/watch_hub.h"

namespace trireme::store::etcd {

/// Follows every change in an etcd with one watch, and serves all watches of a store from it.
///
/// The watch has no key range: since each revision of etcd has at least one event, the last event's revision tells how
/// far the feed has come. Where the user may read the prefix only, the feed follows that and asks etcd for its
/// progress. The last changes are kept, so that a watch can begin where a list ended; for older ones etcd is asked.
/// Thread-safe.
class Feed {
 public:
  Feed(std::shared_ptr<Client> client, const KeySpace& keys);
  /// Ends all watches with ServiceUnavailable.
  ~Feed();
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  /// Where watches are added. Waits up to `patience` for the first contact; fails as that did.
  Result<std::shared_ptr<WatchHub>> hub(std::chrono::milliseconds patience);

  /// How far the feed has come. Each restored or replaced etcd begins a new epoch, with revisions of its own.
  struct Mark {
    uint64_t epoch = 0;
    Revision position = 0;
  };
  Mark mark();
  /// etcd has come to `revision`, as its answer to a linearizable request said; `before` is the mark from before that
  /// request. A revision below the mark proves that etcd was restored. The call then returns when all watches of the
  /// lost state have ended, and fails with ServiceUnavailable if that takes some seconds.
  Status answered(Revision revision, Mark before);
  /// etcd has forgotten what was before `revision`.
  void compacted(Revision revision);

 private:
  using SteadyTime = std::chrono::steady_clock::time_point;

  void run();
  Status follow();
  /// Whether the etcd that answers has the history that the feed has followed.
  Result<bool> has_same_history(const WatchStream& stream);
  /// Ends all watches, and begins a new epoch where `stream` begins.
  void start_epoch(const WatchStream& stream);
  void expect_locked(Revision revision);
  void take(WatchStream& stream, WatchStream::Batch batch);
  /// Begins again at the newest revision, because etcd has compacted the next one.
  Status skip_gap();
  /// Expired when etcd may have forgotten events after `revision`, BadRequest when it has not reached it.
  Status check_history(Revision revision) const;
  Result<HistorySlice> history(std::string_view start, std::string_view end, Revision after, std::size_t limit);
  Result<HistorySlice> replay(std::string_view start, std::string_view end, Revision after, std::size_t limit);
  Result<std::unique_ptr<WatchStream>> watch_all(Revision after);
  void remember(const std::vector<Event>& events);

  const std::shared_ptr<Client> client_;
  const KeySpace keys_;
  std::stop_source closing_;  ///< Ends all streams.

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::shared_ptr<WatchHub> hub_;  ///< Null before the first contact.
  Status failure_;                 ///< Of the last attempt to follow etcd.
  bool only_prefix_ = false;
  WatchStream* stream_ = nullptr;  ///< While the feed follows etcd.
  bool held_up_ = false;           ///< Until the watches have taken what they were given.
  uint64_t cluster_ = 0;
  uint64_t epoch_ = 0;
  uint64_t ended_epochs_ = 0;  ///< The watches of epochs up to this one have ended.
  bool restored_ = false;      ///< An answer has shown that etcd is behind `position_`.
  bool retry_now_ = false;     ///< etcd answers again, so the feed need not wait out its pause.
  KeyValue last_put_;          ///< With etcd's key. An etcd that was restored to an earlier time does not have it.
  Revision position_ = 0;      ///< Everything up to here was handed on.
  Revision last_event_ = 0;    ///< The newest revision that had an event.
  Revision expected_ = 0;
  Revision compacted_ = 0;
  Revision awaited_ = 0;  ///< A revision that etcd has reached, and since when the feed has not.
  SteadyTime awaited_since_{};

  std::deque<Event> recent_;  ///< All changes after `recent_after_`.
  std::size_t recent_bytes_ = 0;
  Revision recent_after_ = 0;

  std::jthread thread_;
};

}  // namespace trireme::store::etcd
