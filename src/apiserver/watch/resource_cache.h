#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "apiserver/watch/cached_object.h"
#include "apiserver/watch/caches.h"
#include "apiserver/watch/families.h"
#include "apiserver/watch/object_tree.h"
#include "apiserver/watch/selection_index.h"

namespace trireme::apiserver {

class Watcher;

/// One change of one object, shared by everybody who is told about it.
struct Change {
  store::Revision revision = 0;
  CachedPointer before;  ///< Null when the object was created.
  CachedPointer after;   ///< Null when it was deleted.
  Duration at{};         ///< Monotonic.
  size_t bytes = 0;      ///< Estimate of what keeping it costs.
  bool last = true;      ///< Of its revision: etcd deletes all objects of an expired lease with one.
  /// Whether the network view hides it. Every node that resumes asks; the view's mutex guards the answer.
  mutable std::optional<bool> is_hidden_from_network = std::nullopt;

  const std::string& key() const { return after ? after->key() : before->key(); }
  /// The object as it was, at the revision of the change: what a DELETED event shows. A copy, made at each call.
  CachedPointer tombstone() const;
};
using ChangePointer = std::shared_ptr<const Change>;

/// By these, a watch of one node or one object passes over other changes without reading them.
struct ScopeHashes {
  uint32_t node_before = 0;
  uint32_t node_after = 0;
  uint32_t key = 0;
};

/// Which changes concern a watcher at all; the dispatcher's index. At most one of the three narrower forms is set.
struct WatchScope {
  std::string key_prefix;           ///< Of the whole resource or of one namespace.
  std::string key;                  ///< Exactly one object.
  std::optional<std::string> node;  ///< Pods with this spec.nodeName.

  bool has_key(const std::string& other) const {
    return other.starts_with(key_prefix) && (key.empty() || other == key);
  }
};

/// Everything of one resource, decoded, following the store. Reads take an immutable tree and never hold the lock while
/// they use it. Thread-safe.
///
/// Changes arrive on a thread of the store's, one at a time; recent ones are kept, so that watches can resume.
class ResourceCache : public std::enable_shared_from_this<ResourceCache> {
 public:
  struct Snapshot {
    ObjectTree tree;
    store::Revision revision = 0;
  };

  /// Reads the store and follows it from there.
  static Result<std::shared_ptr<ResourceCache>> start(const CachesOptions& options, const api::ResourceInfo& resource,
                                                      std::string prefix);
  ~ResourceCache();

  const std::string& prefix() const { return prefix_; }
  store::Store& store() const { return *options_.store; }
  /// The resource in its storage version.
  const api::ResourceInfo& resource() const { return resource_; }

  store::Revision loaded_at() const { return loaded_at_; }
  /// Lets watches resume from before the cache's start, up to that revision. Called before the cache is shared.
  void allow_recall_up_to(store::Revision revision) { newest_recallable_ = revision; }
  /// Whatever the cache holds now.
  Snapshot latest() const;
  /// At least as new as every write that was acknowledged before the call, by this server or another.
  /// ServiceUnavailable or Timeout when the store cannot tell.
  Result<Snapshot> current();
  /// At least as new as every write of this process: the same as `current` unless other servers write, too. Then it
  /// does not ask the store, and so works without one.
  Result<Snapshot> recent();
  /// The object of that key in a state as new as `recent`; null when there is none.
  Result<CachedPointer> get(const std::string& key);
  /// Whether `get` returns at once with what is current.
  bool at_hand() const;
  /// At least as new as `revision`; after three seconds a Timeout in upstream's words, "Too large resource version".
  /// It comes at once, or nearly, for a revision that the store has not reached.
  Result<Snapshot> not_older_than(store::Revision revision);
  /// The object of that key as soon as there is one; null when none comes within `limit` of real time.
  CachedPointer await(const std::string& key, std::chrono::milliseconds limit);
  /// As it was at `revision`, or nothing when that is older than what is remembered (the store may still know).
  /// Worked out from the newest state by taking changes back, and kept for the next page of the same list.
  std::optional<Snapshot> at(store::Revision revision) const;
  store::Revision changed_at() const;
  /// The newest state, and the changes that led to it.
  struct Delta {
    Snapshot snapshot;
    std::optional<std::vector<ChangePointer>> changes;
  };
  /// Has no `changes` without a `revision`, or when some after it are forgotten.
  Delta since(std::optional<store::Revision> revision) const;
  /// The newest state, and its objects of [start, end) that can meet all of `conditions`: those that meet one of them.
  struct Candidates {
    Snapshot snapshot;
    std::vector<CachedPointer> objects;
  };
  /// Nothing where looking at all objects is cheaper, or the conditions have not been asked for before.
  std::optional<Candidates> candidates(std::span<const IndexedCondition> conditions, std::string_view start,
                                       std::string_view end);

  /// Makes `object` what it would be, had it been read from the store. See Caches::set_refine.
  void refine(api::Object& object) const;

  /// A write under way whose object is known here already, so that it need not be decoded again when the store
  /// reports it.
  class PendingWrite;
  std::shared_ptr<PendingWrite> begin_write(std::string key, SharedBytes value, api::Object object);
  /// The write succeeded at `revision`: reads from now on wait for it. Returns the object as cached.
  CachedPointer finish_write(const std::shared_ptr<PendingWrite>& write, store::Revision revision);
  void abandon_write(const std::shared_ptr<PendingWrite>& write);
  /// A write without `begin_write` succeeded at `revision`. `object` is null for a deletion.
  void note_write(const std::string& key, store::Revision revision, CachedPointer object);

  /// Adds `watcher`, which then pulls what it missed. Expired when `after` is too old to resume from, or newer than
  /// anything in the store. For a watch that resumes from before the server's start, the first changes come from the
  /// store's history.
  Status add_watcher(const std::shared_ptr<Watcher>& watcher, store::Revision after);
  void remove_watcher(const Watcher* watcher);
  /// Up to `limit` changes after `revision` that may be in the watcher's scope. None left: the watcher is live from
  /// here on, atomically. Expired when some were forgotten.
  Result<std::vector<ChangePointer>> changes_after(store::Revision revision, size_t limit, Watcher& watcher);
  /// Called by a live watcher that cannot take more for now.
  void pause_watcher(Watcher& watcher);
  /// Asks the store for a progress mark; when it comes, live watchers that are due send their bookmarks.
  void request_bookmarks();
  /// The same for one watcher, whose time is up.
  void request_expiry(std::weak_ptr<Watcher> watcher);

  /// Calls `wake` once, under the cache's lock, when the cache next advances or breaks. It replaces an earlier one.
  void on_next_change(std::function<void()> wake);

  /// The watch on the store has ended; the cache must be replaced.
  bool broken() const;
  /// Ends every watch and stops following.
  void stop();
  std::vector<std::shared_ptr<Watcher>> watchers() const;
  /// Why each stored object that this cache leaves out cannot be decoded, by its key.
  std::map<std::string, std::string> undecodable() const;
  size_t size() const {
    const std::scoped_lock lock(mutex_);
    return tree_.size();
  }

 private:
  class Sink;
  struct WatcherIndex;
  ResourceCache(const CachesOptions& options, const api::ResourceInfo& resource, std::string prefix);
  Status load();
  /// Takes over all changes of one revision.
  void apply(std::span<store::Event> events);
  /// Called with `mutex_` locked. `object`: null for a deletion.
  void acknowledge(const std::string& key, store::Revision revision, CachedPointer object);
  void progress(store::Revision revision);
  void ended(const Status& status);
  CachedPointer decode(const store::KeyValue& entry);
  /// On several threads if they are many.
  std::vector<CachedPointer> decode_all(std::vector<store::KeyValue> entries);
  std::shared_ptr<Change> make_change(store::Event& event, const ObjectTree& tree);
  void remember(ChangePointer change);
  /// How many changes are remembered at most. Called with `mutex_` locked, as is `most_bytes`.
  size_t most_changes() const;
  /// What they may cost: `least`, or more for a resource with many objects.
  size_t most_bytes(size_t least) const;
  /// Remembers the changes between `after` and the oldest remembered one, as far as they fit and the store has them.
  /// Fails if the store does not answer now.
  Status recall(store::Revision after);
  Result<std::deque<ChangePointer>> changes_of(const std::deque<store::Event>& events, size_t byte_limit);
  Result<CachedPointer> decode_entry(const store::KeyValue& entry);
  /// Called with `mutex_` locked. Returns the changes that are no longer remembered.
  std::vector<ChangePointer> forget_old(Duration now);
  /// Lets the index of selections release the objects that only it would keep.
  void release_index(store::Revision forgotten);
  void arm_trim();
  void on_trim_timer();
  /// The watchers that a change may concern.
  std::vector<std::shared_ptr<Watcher>> watchers_of(const Change& change) const;
  std::deque<ChangePointer>::const_iterator first_after(store::Revision revision) const;
  /// Sends the collected changes to the watchers that combine them. Called on the store's thread.
  void send_burst();
  void on_burst_timer();
  /// Whether the version that a quiet watch would resume from is about to be forgotten. Called with `mutex_` locked.
  bool needs_early_bookmarks(Duration now) const;
  void arm_bookmarks();
  void on_bookmark_timer();
  void request_progress();
  /// Called with `mutex_` locked, as is `wake_waiting`. False if the cache breaks or `deadline` passes first.
  bool wait_until(std::unique_lock<std::mutex>& lock, store::Revision revision,
                  std::chrono::steady_clock::time_point deadline);
  void wake_waiting();
  Result<Snapshot> wait_for(store::Revision revision, std::chrono::milliseconds limit);

  const CachesOptions options_;
  const api::ResourceInfo& resource_;
  const std::string prefix_;
  const bool by_node_;  ///< Pods: index watchers by spec.nodeName.
  Families families_;

  mutable std::mutex mutex_;
  /// Threads that wait for a revision. Each is woken once, because waking all for every change would cost more than
  /// the change.
  std::multimap<store::Revision, std::condition_variable*> waiting_;
  std::function<void()> on_next_change_;
  ObjectTree tree_;
  std::map<std::string, std::string> undecodable_;
  store::Revision revision_ = 0;   ///< Everything up to here is in the tree.
  store::Revision changed_ = 0;    ///< The last change.
  store::Revision written_ = 0;    ///< The last write of this process.
  store::Revision forgotten_ = 0;  ///< Changes up to here are not remembered.
  store::Revision loaded_at_ = 0;
  store::Revision newest_recallable_ = 0;
  store::Revision recallable_ = 0;         ///< Changes up to here cannot be recalled.
  std::deque<ChangePointer> recent_;       ///< In order.
  std::deque<ScopeHashes> recent_scopes_;  ///< One for each of `recent_`.
  size_t recent_bytes_ = 0;
  mutable std::deque<Snapshot> asked_;  ///< The last that `at` gave out.
  bool broken_ = false;
  std::unordered_map<const std::string*, std::shared_ptr<PendingWrite>> pending_;  ///< Not acknowledged yet.
  /// What writes of this process have made of their keys, until the store reports them.
  struct Written {
    store::Revision revision = 0;
    CachedPointer object;  ///< Null after a deletion.
  };
  std::unordered_map<std::string, Written> acknowledged_;
  std::unique_ptr<WatcherIndex> watchers_;
  std::vector<ChangePointer> burst_;           ///< Not yet sent to the watchers that combine changes.
  std::unique_ptr<Clock::Timer> burst_timer_;  ///< Set during the pause after a burst.
  bool bookmarks_due_ = false;
  size_t changes_since_bookmarks_ = 0;
  size_t bytes_since_bookmarks_ = 0;
  Duration bookmarked_at_{};
  std::vector<std::weak_ptr<Watcher>> expiring_;
  bool bookmark_timer_armed_ = false;
  std::unique_ptr<Clock::Timer> bookmark_timer_;
  std::unique_ptr<Clock::Timer> trim_timer_;
  std::shared_ptr<Sink> sink_;

  /// Brought up to date by the lists that use it, so that it costs writes nothing. It holds no object that neither the
  /// tree nor the remembered changes hold. Its mutex is taken before `mutex_`.
  std::mutex index_mutex_;
  SelectionIndex index_;
  std::atomic<store::Revision> indexed_ = 0;  ///< Changes up to here are in the index.

  std::mutex recall_mutex_;  ///< Taken before `mutex_`.
  /// Taken alone or before `mutex_`, never after it: the store may answer a progress request at once.
  std::mutex watch_mutex_;
  std::unique_ptr<store::Watch> watch_;
};

/// `spec.nodeName` of a pod, "" for anything else.
const std::string& node_of(const api::Object& object);

}  // namespace trireme::apiserver
