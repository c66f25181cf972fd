#include "apiserver/watch/resource_cache.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "api/status_convert.h"
#include "api/types/corev1.h"
#include "apiserver/watch/burst.h"
#include "apiserver/watch/watcher.h"
#include "base/free_memory.h"
#include "base/log.h"
#include "base/task_pool.h"
#include "store/encrypted_marker.h"
#include "store/read_events.h"

namespace trireme::apiserver {

namespace {

using namespace std::chrono_literals;

/// How much of the past is remembered for watches that resume: all of the last minutes, within these bounds. Clients
/// that are only slow need what is fresh, whatever it costs up to a point.
constexpr size_t kRecentMost = 4000;  ///< Or an eighth of the objects, so that rebuilding an index is rare.
constexpr size_t kRecentLeast = 100;
constexpr size_t kRecentBytes = 4 << 20;
constexpr size_t kFreshBytes = 24 << 20;
constexpr size_t kFreshBytesPerObject = 512;  ///< Counts instead where that is more.
/// What a remembered change costs besides the object that it replaced.
constexpr size_t kChangeBytes = 200;
/// How far back watches resume from etcd's history. etcd replays the revisions of all kinds, a thousand in a tenth of a
/// second. The leases of 5,000 nodes make 30,000 between two bookmarks.
constexpr store::Revision kReplayedRevisions = 50'000;
constexpr size_t kKeptSnapshots = 4;
/// From this many objects on, lists with a selector use an index.
constexpr size_t kIndexedObjects = 64;
constexpr Duration kRecentAge = 5min;
constexpr Duration kFreshAge = 75s;
constexpr Duration kTrimInterval = 15s;
constexpr Duration kBookmarkInterval = 1min;
constexpr Duration kShortestBookmarkInterval = 5s;
/// Real time: a safety net against a store that never answers, not part of the model's time.
constexpr auto kWaitForStore = 3s;
constexpr auto kWaitForProgress = 1s;
/// For what is yet to be written: anybody can ask for that, and it holds up a worker.
constexpr auto kWaitForFuture = 50ms;

uint32_t scope_hash(const std::string& text) { return static_cast<uint32_t>(std::hash<std::string>()(text)); }

ScopeHashes scope_hashes(const Change& change) {
  const auto hash = [](const CachedPointer& object) { return object ? scope_hash(node_of(object->outline())) : 0; };
  return {hash(change.before), hash(change.after), scope_hash(change.key())};
}

size_t bytes_to_keep(const Change& change) { return kChangeBytes + (change.before ? change.before->size() : 0); }

Status cache_replaced() {
  return Status::unavailable("the watch cache is being rebuilt").with_details({.retry_after_seconds = 1});
}

}  // namespace

const std::string& node_of(const api::Object& object) {
  static const std::string none;
  const auto* pod = object.as<api::corev1::Pod>();
  return pod != nullptr ? pod->spec.node_name : none;
}

CachedPointer Change::tombstone() const {
  api::Object last = CachedObject::unpacked(before)->object().clone();
  last.metadata().resource_version = std::to_string(revision);
  return std::make_shared<const CachedObject>(before->key(), revision, last);
}

class ResourceCache::PendingWrite {
 public:
  PendingWrite(std::string key, SharedBytes value, api::Object object)
      : value(std::move(value)), key_(std::move(key)), object_(std::move(object)) {}

  /// Called by the writer and by the store's thread, whichever comes first, with the same revision.
  CachedPointer resolve(store::Revision revision, Families& families) {
    std::scoped_lock lock(mutex_);
    if (!result_) {
      object_.metadata().resource_version = std::to_string(revision);
      result_ = families.make(std::move(key_), revision, std::move(object_), /*fresh=*/true);
    }
    return result_;
  }

  const SharedBytes value;  ///< Kept, so that its address stays unique.

 private:
  std::mutex mutex_;
  std::string key_;
  api::Object object_;
  CachedPointer result_;
};

/// The watchers by what they look at.
struct ResourceCache::WatcherIndex {
  using List = std::vector<std::shared_ptr<Watcher>>;
  std::unordered_map<std::string, List> by_prefix;
  std::unordered_map<std::string, List> by_key;
  std::unordered_map<std::string, List> by_node;
  std::unordered_map<std::string, List> combining;  ///< By prefix.
  size_t count = 0;

  std::pair<std::unordered_map<std::string, List>*, const std::string*> place(const Watcher& watcher) {
    const WatchScope& scope = watcher.scope();
    if (watcher.combines()) return {&combining, &scope.key_prefix};
    if (scope.node) return {&by_node, &*scope.node};
    if (!scope.key.empty()) return {&by_key, &scope.key};
    return {&by_prefix, &scope.key_prefix};
  }
  static void collect(const std::unordered_map<std::string, List>& from, const std::string& what, List& out) {
    auto found = from.find(what);
    if (found == from.end()) return;
    for (const auto& watcher : found->second) {
      if (watcher->live) out.push_back(watcher);
    }
  }
  List all() const {
    List out;
    out.reserve(count);
    for (const auto* map : {&by_prefix, &by_key, &by_node, &combining}) {
      for (const auto& [what, list] : *map) out.insert(out.end(), list.begin(), list.end());
    }
    return out;
  }
};

class ResourceCache::Sink : public store::WatchSink {
 public:
  explicit Sink(ResourceCache& cache) : cache_(cache) {}
  void events(std::vector<store::Event> batch) override {
    for (size_t begin = 0; begin < batch.size();) {
      size_t end = begin + 1;
      while (end < batch.size() && batch[end].entry.mod_revision == batch[begin].entry.mod_revision) ++end;
      cache_.apply(std::span(batch).subspan(begin, end - begin));
      begin = end;
    }
  }
  void progress(store::Revision revision) override { cache_.progress(revision); }
  void ended(const Status& status) override { cache_.ended(status); }

 private:
  ResourceCache& cache_;  ///< Outlives the watch, which the cache ends first.
};

ResourceCache::ResourceCache(const CachesOptions& options, const api::ResourceInfo& resource, std::string prefix)
    : options_(options),
      resource_(resource),
      prefix_(std::move(prefix)),
      by_node_(resource.type == &api::type_info<api::corev1::Pod>()),
      watchers_(std::make_unique<WatcherIndex>()),
      sink_(std::make_shared<Sink>(*this)) {}

ResourceCache::~ResourceCache() { stop(); }

Result<std::shared_ptr<ResourceCache>> ResourceCache::start(const CachesOptions& options,
                                                            const api::ResourceInfo& resource, std::string prefix) {
  std::shared_ptr<ResourceCache> cache(new ResourceCache(options, resource, std::move(prefix)));
  TRY(cache->load());
  return cache;
}

Status ResourceCache::load() {
  std::string end = store::prefix_end(prefix_);
  TRY_ASSIGN(store::RangeResult range, options_.store->range(prefix_, end, {}));
  for (const store::KeyValue& entry : range.entries) {
    // A list without it would make controllers act as if the object had been deleted.
    if (entry.value->starts_with(store::kEncryptedMarker)) {
      return Status::internal(entry.key +
                              " is encrypted, and --encryption-provider-config has no key that decrypts it");
    }
  }
  tree_ = ObjectTree::of_sorted(decode_all(std::move(range.entries)));
  revision_ = changed_ = forgotten_ = loaded_at_ = range.revision;
  TRY_ASSIGN(watch_, options_.store->watch(prefix_, end, range.revision, sink_));
  return {};
}

std::vector<CachedPointer> ResourceCache::decode_all(std::vector<store::KeyValue> entries) {
  constexpr size_t kEntriesPerTask = 4096;
  std::vector<CachedPointer> objects(entries.size());
  const auto decode_from = [&](size_t first) {
    for (size_t i = first; i < std::min(first + kEntriesPerTask, entries.size()); ++i) {
      objects[i] = decode(entries[i]);
      entries[i] = {};  // The next objects use its memory.
    }
  };
  {
    TaskPool pool(std::clamp(std::thread::hardware_concurrency(), 2U, 8U) - 1, "cache-load");
    TaskGroup tasks(pool);
    for (size_t first = kEntriesPerTask; first < entries.size(); first += kEntriesPerTask) {
      tasks.post([&, first] { decode_from(first); });
    }
    decode_from(0);
  }
  std::erase(objects, nullptr);
  return objects;
}

CachedPointer ResourceCache::decode(const store::KeyValue& entry) {
  std::shared_ptr<PendingWrite> known;
  {
    std::scoped_lock lock(mutex_);
    if (auto found = pending_.find(entry.value.get()); found != pending_.end()) {
      known = found->second;
    } else if (auto written = acknowledged_.find(entry.key);
               written != acknowledged_.end() && written->second.revision == entry.mod_revision) {
      return written->second.object;
    }
  }
  if (known) return known->resolve(entry.mod_revision, families_);
  Result<CachedPointer> object = decode_entry(entry);
  if (object.ok()) return *std::move(object);
  log::error("Cannot decode a stored object", {{"key", entry.key}, {"error", object.status()}});
  constexpr size_t kMaxRemembered = 100;
  const std::scoped_lock lock(mutex_);
  // A missing encryption key has its own report.
  if (undecodable_.size() < kMaxRemembered && !entry.value->starts_with(store::kEncryptedMarker))
    undecodable_[std::string(entry.key)] = object.status().message();
  return nullptr;
}

std::map<std::string, std::string> ResourceCache::undecodable() const {
  const std::scoped_lock lock(mutex_);
  return undecodable_;
}

Result<CachedPointer> ResourceCache::decode_entry(const store::KeyValue& entry) {
  TRY_ASSIGN(api::Object object, decode_stored(resource_, entry));
  refine(object);
  return families_.make(entry.key, entry.mod_revision, std::move(object), /*fresh=*/false);
}

void ResourceCache::refine(api::Object& object) const {
  if (options_.refine) options_.refine(resource_, object);
}

std::shared_ptr<Change> ResourceCache::make_change(store::Event& event, const ObjectTree& tree) {
  auto change = std::make_shared<Change>();
  change->revision = event.entry.mod_revision;
  change->before = tree.find(event.entry.key);
  if (!change->before) {
    const std::scoped_lock lock(mutex_);
    if (!undecodable_.empty()) undecodable_.erase(std::string(event.entry.key));
  }
  if (event.type == store::Event::Type::kPut) {
    change->after = decode(event.entry);
  }
  change->bytes = bytes_to_keep(*change);
  change->at = options_.clock->monotonic();
  return change;
}

std::vector<std::shared_ptr<Watcher>> ResourceCache::watchers_of(const Change& change) const {
  WatcherIndex::List concerned;
  if (watchers_->count == 0) return concerned;
  const std::string& key = change.key();
  WatcherIndex::collect(watchers_->by_prefix, prefix_, concerned);
  size_t slash = key.find('/', prefix_.size());
  if (slash != std::string::npos && !watchers_->by_prefix.empty()) {
    WatcherIndex::collect(watchers_->by_prefix, key.substr(0, slash + 1), concerned);
  }
  if (!watchers_->by_key.empty()) WatcherIndex::collect(watchers_->by_key, key, concerned);
  if (by_node_ && !watchers_->by_node.empty()) {
    const std::string* before = change.before ? &node_of(change.before->outline()) : nullptr;
    const std::string* after = change.after ? &node_of(change.after->outline()) : nullptr;
    if (before != nullptr) WatcherIndex::collect(watchers_->by_node, *before, concerned);
    if (after != nullptr && (before == nullptr || *before != *after)) {
      WatcherIndex::collect(watchers_->by_node, *after, concerned);
    }
  }
  return concerned;
}

void ResourceCache::apply(std::span<store::Event> events) {
  // Only this thread changes the tree, so it may read it without the lock.
  ObjectTree tree = tree_;
  std::vector<std::pair<ChangePointer, WatcherIndex::List>> changes;
  changes.reserve(events.size());
  std::shared_ptr<Change> previous;
  for (store::Event& event : events) {
    std::shared_ptr<Change> change = make_change(event, tree);
    tree = change->after ? tree.with(change->after) : tree.without(event.entry.key);
    if (!change->before && !change->after) continue;
    if (previous) previous->last = false;
    changes.emplace_back(change, WatcherIndex::List());
    previous = std::move(change);
  }
  store::Revision forgotten = 0;
  bool is_burst_due = false;
  bool is_bookmark_due = false;
  std::vector<ChangePointer> old;  // released after the lock
  {
    std::scoped_lock lock(mutex_);
    std::swap(tree_, tree);  // the old one goes after the lock
    revision_ = std::max(revision_, events.front().entry.mod_revision);
    for (const store::Event& event : events) {
      const auto written = acknowledged_.find(event.entry.key);
      if (written != acknowledged_.end() && written->second.revision <= event.entry.mod_revision) {
        acknowledged_.erase(written);
      }
    }
    for (auto& [change, concerned] : changes) {
      changed_ = change->revision;
      remember(change);
      concerned = watchers_of(*change);
      if (!watchers_->combining.empty()) burst_.push_back(change);
    }
    is_burst_due = !burst_.empty() && !burst_timer_;
    if (!changes.empty()) {
      old = forget_old(changes.back().first->at);
      forgotten = forgotten_;
      is_bookmark_due = needs_early_bookmarks(changes.back().first->at);
      bookmarks_due_ = bookmarks_due_ || is_bookmark_due;
    }
    wake_waiting();
  }
  release_index(forgotten);
  for (const auto& [change, concerned] : changes) {
    FrameCache frames;
    for (const auto& watcher : concerned) watcher->deliver(change, frames, *this);
  }
  if (is_burst_due) send_burst();
  if (is_bookmark_due) progress(changes.back().first->revision);
}

bool ResourceCache::needs_early_bookmarks(Duration now) const {
  return bookmark_timer_armed_ && now - bookmarked_at_ >= kShortestBookmarkInterval &&
         (2 * changes_since_bookmarks_ > most_changes() || 2 * bytes_since_bookmarks_ > most_bytes(kFreshBytes));
}

void ResourceCache::send_burst() {
  WatcherIndex::List watchers;
  std::unique_lock lock(mutex_);
  if (burst_.empty()) return;
  Burst burst(std::exchange(burst_, {}));
  WatcherIndex::collect(watchers_->combining, prefix_, watchers);
  const Duration pause = pause_after_sending(watchers.size());
  if (pause > Duration::zero() && !burst_timer_ && !broken_) {
    burst_timer_ = options_.clock->call_after(pause, [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->on_burst_timer();
    });
  }
  lock.unlock();
  for (const auto& watcher : watchers) watcher->deliver(burst, *this);
}

void ResourceCache::on_burst_timer() {
  std::unique_lock lock(mutex_);
  const std::unique_ptr<Clock::Timer> ended = std::move(burst_timer_);
  const bool has_changes = !burst_.empty();
  lock.unlock();
  if (has_changes) request_progress();  // Its answer comes on the store's thread.
}

void ResourceCache::remember(ChangePointer change) {
  if (change->before) change->before->drop_encodings();
  recent_bytes_ += change->bytes;
  ++changes_since_bookmarks_;
  bytes_since_bookmarks_ += change->bytes;
  recent_scopes_.push_back(scope_hashes(*change));
  recent_.push_back(std::move(change));
}

size_t ResourceCache::most_changes() const { return std::max(kRecentMost, tree_.size() / 8); }

size_t ResourceCache::most_bytes(size_t least) const { return std::max(least, tree_.size() * kFreshBytesPerObject); }

Status ResourceCache::recall(store::Revision after) {
  // A later revision may be from before a loss of the store's newest writes, and so mean another state.
  if (after > newest_recallable_) return {};
  const std::scoped_lock recalling(recall_mutex_);
  std::unique_lock lock(mutex_);
  if (after >= forgotten_ || after < recallable_) return {};
  const store::Revision through = forgotten_;
  const size_t room = most_changes() - std::min(most_changes(), recent_.size());
  const size_t byte_room = most_bytes(kRecentBytes) - std::min(most_bytes(kRecentBytes), recent_bytes_);
  const size_t byte_limit = 2 * most_bytes(kFreshBytes);
  lock.unlock();
  if (!options_.sole_writer) {
    const store::Revision oldest = store().current_revision().value_or(through) - kReplayedRevisions;
    if (after < oldest) {
      lock.lock();
      recallable_ = std::max(recallable_, oldest);
      return {};
    }
  }
  const auto span = store::read_events(store(), prefix_, after, through, room, byte_room);
  if (span.status().is(Reason::kServiceUnavailable)) return span.status();
  const auto changes = span.ok() ? changes_of(span->events, byte_limit) : span.status();
  lock.lock();
  if (!changes.ok()) {
    recallable_ = std::max(recallable_, changes.status().is(Reason::kExpired) ? after + 1 : through);
    return {};
  }
  if (forgotten_ != through) return {};
  for (auto change = changes->rbegin(); change != changes->rend(); ++change) {
    recent_bytes_ += (*change)->bytes;
    recent_scopes_.push_front(scope_hashes(**change));
    recent_.push_front(*change);
  }
  forgotten_ = span->after;
  if (span->after > after) recallable_ = span->after;
  if (recent_bytes_ > kRecentBytes && !trim_timer_ && !broken_) arm_trim();
  return {};
}

Result<std::deque<ChangePointer>> ResourceCache::changes_of(const std::deque<store::Event>& events, size_t byte_limit) {
  const ObjectTree newest = latest().tree;
  std::deque<ChangePointer> changes;
  std::unordered_map<std::string_view, CachedPointer> previous;
  size_t bytes = 0;
  for (auto event = events.begin(); event != events.end(); ++event) {
    const store::KeyValue& entry = event->entry;
    auto change = std::make_shared<Change>(Change{.revision = entry.mod_revision, .at = options_.clock->monotonic()});
    change->last = std::next(event) == events.end() || std::next(event)->entry.mod_revision != entry.mod_revision;
    if (const auto known = previous.find(entry.key); known != previous.end()) {
      change->before = known->second;
    } else if (entry.create_revision != entry.mod_revision) {
      TRY_ASSIGN(const auto old, store().range(entry.key, entry.key + '\0', {.revision = entry.mod_revision - 1}));
      if (old.entries.empty()) return Status::internal("the store's history lacks an object that was changed");
      TRY_ASSIGN(change->before, decode_entry(old.entries.front()));
    }
    if (event->type == store::Event::Type::kPut) {
      change->after = newest.find(entry.key);
      if (!change->after || change->after->revision() != entry.mod_revision) {
        TRY_ASSIGN(change->after, decode_entry(entry));
      }
    }
    previous[entry.key] = change->after;
    change->bytes = bytes_to_keep(*change);
    bytes += change->bytes;
    if (bytes > byte_limit) return Status::unavailable("the replaced objects are too large to be remembered");
    changes.push_back(std::move(change));
  }
  return changes;
}

std::vector<ChangePointer> ResourceCache::forget_old(Duration now) {
  const auto too_much = [&] {
    if (recent_.empty()) return false;
    if (recent_bytes_ > most_bytes(kFreshBytes) || recent_.size() > most_changes()) return true;
    const Duration age = now - recent_.front()->at;
    return (age > kRecentAge && recent_.size() > kRecentLeast) || (age >= kFreshAge && recent_bytes_ > kRecentBytes);
  };
  std::vector<ChangePointer> old;
  while (too_much()) {
    forgotten_ = recallable_ = recent_.front()->revision;
    recent_bytes_ -= recent_.front()->bytes;
    if (recent_.front()->after) recent_.front()->after->drop_encodings();
    old.push_back(std::move(recent_.front()));
    recent_.pop_front();
    recent_scopes_.pop_front();
  }
  std::erase_if(asked_, [&](const Snapshot& each) { return each.revision < forgotten_; });
  if (recent_bytes_ > kRecentBytes && !trim_timer_ && !broken_) arm_trim();
  return old;
}

void ResourceCache::release_index(store::Revision forgotten) {
  if (indexed_ >= forgotten) return;
  // A list that holds the lock brings the index up to date.
  const std::unique_lock lock(index_mutex_, std::try_to_lock);
  if (!lock.owns_lock()) return;
  index_.clear();
  indexed_ = forgotten;
}

/// The timer frees deleted objects when no further change comes.
void ResourceCache::arm_trim() {
  const Duration due = recent_.front()->at + kFreshAge - options_.clock->monotonic();
  trim_timer_ = options_.clock->call_after(std::max(due, kTrimInterval), [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->on_trim_timer();
  });
}

void ResourceCache::on_trim_timer() {
  std::unique_lock lock(mutex_);
  // The timer is taken here, because another thread that destroys it would wait for this call with the lock held.
  const std::unique_ptr<Clock::Timer> ended = std::move(trim_timer_);
  const size_t before = recent_bytes_;
  std::vector<ChangePointer> old = forget_old(options_.clock->monotonic());
  const bool frees_much = before - recent_bytes_ > kRecentBytes;
  const store::Revision forgotten = forgotten_;
  lock.unlock();
  old.clear();
  release_index(forgotten);
  if (frees_much) release_free_memory();
}

void ResourceCache::progress(store::Revision revision) {
  WatcherIndex::List told;
  bool bookmark = false;
  bool is_burst_due = false;
  {
    std::scoped_lock lock(mutex_);
    revision_ = std::max(revision_, revision);
    bookmark = std::exchange(bookmarks_due_, false);
    if (bookmark) {
      told = watchers_->all();
      changes_since_bookmarks_ = bytes_since_bookmarks_ = 0;
      bookmarked_at_ = options_.clock->monotonic();
    }
    for (const auto& each : std::exchange(expiring_, {})) {
      if (auto watcher = each.lock(); watcher && !bookmark) told.push_back(std::move(watcher));
    }
    // A bookmark must not overtake collected changes. A watch that only expires ends without one instead.
    is_burst_due = bookmark || !burst_timer_ || burst_.empty();
    wake_waiting();
  }
  if (is_burst_due) send_burst();
  FrameCache frames;
  for (const auto& watcher : told) {
    if (is_burst_due || !watcher->combines()) {
      watcher->deliver_progress(revision, bookmark, frames);
    } else {
      watcher->close();
    }
  }
}

void ResourceCache::ended(const Status& status) {
  log::warning("The store ended a watch", {{"prefix", prefix_}, {"error", status}});
  WatcherIndex::List watchers;
  {
    std::scoped_lock lock(mutex_);
    broken_ = true;
    watchers = watchers_->all();
    wake_waiting();
  }
  for (const auto& watcher : watchers) watcher->close();
}

void ResourceCache::stop() {
  std::unique_ptr<store::Watch> watch;
  std::unique_ptr<Clock::Timer> timer;
  std::unique_ptr<Clock::Timer> trim_timer;
  std::unique_ptr<Clock::Timer> burst_timer;
  WatcherIndex::List watchers;
  {
    std::scoped_lock lock(watch_mutex_, mutex_);
    broken_ = true;
    watch = std::move(watch_);
    timer = std::move(bookmark_timer_);
    trim_timer = std::move(trim_timer_);
    burst_timer = std::move(burst_timer_);
    watchers = watchers_->all();
    wake_waiting();
  }
  watch.reset();
  timer.reset();
  trim_timer.reset();
  burst_timer.reset();
  for (const auto& watcher : watchers) watcher->close();
}

std::vector<std::shared_ptr<Watcher>> ResourceCache::watchers() const {
  const std::scoped_lock lock(mutex_);
  return watchers_->all();
}

bool ResourceCache::broken() const {
  std::scoped_lock lock(mutex_);
  return broken_;
}

// Reading.

ResourceCache::Snapshot ResourceCache::latest() const {
  std::scoped_lock lock(mutex_);
  return {tree_, revision_};
}

store::Revision ResourceCache::changed_at() const {
  std::scoped_lock lock(mutex_);
  return changed_;
}

bool ResourceCache::wait_until(std::unique_lock<std::mutex>& lock, store::Revision revision,
                               std::chrono::steady_clock::time_point deadline) {
  std::condition_variable reached;
  const auto entry = waiting_.emplace(revision, &reached);
  reached.wait_until(lock, deadline, [&] { return broken_ || revision_ >= revision; });
  waiting_.erase(entry);
  return revision_ >= revision;
}

void ResourceCache::on_next_change(std::function<void()> wake) {
  const std::scoped_lock lock(mutex_);
  on_next_change_ = std::move(wake);
  if (broken_) wake_waiting();
}

void ResourceCache::wake_waiting() {
  if (on_next_change_) std::exchange(on_next_change_, nullptr)();
  for (const auto& [revision, reached] : waiting_) {
    if (!broken_ && revision > revision_) return;
    reached->notify_one();
  }
}

Result<ResourceCache::Snapshot> ResourceCache::wait_for(store::Revision revision, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  if (wait_until(lock, revision, std::chrono::steady_clock::now() + limit)) return Snapshot{tree_, revision_};
  if (broken_) return cache_replaced();
  return Status(Reason::kTimeout,
                fmt::format("Timeout: Too large resource version: {}, current: {}", revision, revision_),
                {.causes = {{"ResourceVersionTooLarge", "Too large resource version", ""}}, .retry_after_seconds = 1});
}

Result<ResourceCache::Snapshot> ResourceCache::recent() {
  std::unique_lock lock(mutex_);
  if (revision_ >= written_ && !broken_) return Snapshot{tree_, revision_};
  store::Revision target = written_;
  lock.unlock();
  return wait_for(target, kWaitForStore);
}

Result<ResourceCache::Snapshot> ResourceCache::current() {
  TRY_ASSIGN(store::Revision newest, options_.store->current_revision());
  {
    std::scoped_lock lock(mutex_);
    if (revision_ >= newest && !broken_) return Snapshot{tree_, revision_};
  }
  // The last change may be another resource's.
  request_progress();
  if (!options_.sole_writer) return wait_for(newest, kWaitForStore);
  // A sole writer waits only for a revision that is far from being compacted, so a backlog of other resources' changes
  // does not fail the read.
  static_cast<void>(wait_for(newest, kWaitForProgress));
  return recent();
}

Result<CachedPointer> ResourceCache::get(const std::string& key) {
  if (options_.sole_writer) {
    ObjectTree tree;
    std::unique_lock lock(mutex_);
    if (!broken_) {
      if (auto written = acknowledged_.find(key); written != acknowledged_.end()) return written->second.object;
      tree = tree_;
      lock.unlock();
      return tree.find(key);
    }
  }
  TRY_ASSIGN(const Snapshot snapshot, current());
  return snapshot.tree.find(key);
}

bool ResourceCache::at_hand() const {
  std::scoped_lock lock(mutex_);
  return options_.sole_writer && !broken_;
}

Result<ResourceCache::Snapshot> ResourceCache::not_older_than(store::Revision revision) {
  {
    std::scoped_lock lock(mutex_);
    if (revision_ >= revision) return Snapshot{tree_, revision_};
  }
  TRY_ASSIGN(store::Revision newest, options_.store->current_revision());
  if (newest < revision) {
    auto soon = wait_for(revision, kWaitForFuture);
    if (soon.ok()) return soon;
    TRY_ASSIGN(newest, options_.store->current_revision());
    if (newest < revision) return soon;
  }
  // The revision may belong to another resource's change: the store tells when this one has everything up to it.
  request_progress();
  return wait_for(revision, kWaitForStore);
}

CachedPointer ResourceCache::await(const std::string& key, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  const auto deadline = std::chrono::steady_clock::now() + limit;
  CachedPointer found = tree_.find(key);
  while (!found && std::chrono::steady_clock::now() < deadline && wait_until(lock, revision_ + 1, deadline)) {
    found = tree_.find(key);
  }
  return found;
}

std::optional<ResourceCache::Snapshot> ResourceCache::at(store::Revision revision) const {
  ObjectTree tree;
  std::vector<ChangePointer> later;
  {
    std::scoped_lock lock(mutex_);
    if (revision < forgotten_) return std::nullopt;
    const auto first = first_after(revision);
    if (first == recent_.end()) return Snapshot{tree_, revision};
    for (const Snapshot& known : asked_) {
      if (known.revision == revision) return known;
    }
    tree = tree_;
    later.assign(first, recent_.end());
  }
  for (auto change = later.rbegin(); change != later.rend(); ++change) {
    tree = (*change)->before ? tree.with((*change)->before) : tree.without((*change)->key());
  }
  std::scoped_lock lock(mutex_);
  if (asked_.size() == kKeptSnapshots) asked_.pop_front();
  return asked_.emplace_back(Snapshot{std::move(tree), revision});
}

std::deque<ChangePointer>::const_iterator ResourceCache::first_after(store::Revision revision) const {
  return std::upper_bound(recent_.begin(), recent_.end(), revision,
                          [](store::Revision asked, const ChangePointer& each) { return asked < each->revision; });
}

ResourceCache::Delta ResourceCache::since(std::optional<store::Revision> revision) const {
  const std::scoped_lock lock(mutex_);
  Delta delta{{tree_, revision_}, std::nullopt};
  if (revision && *revision >= forgotten_) delta.changes.emplace(first_after(*revision), recent_.cend());
  return delta;
}

std::optional<ResourceCache::Candidates> ResourceCache::candidates(std::span<const IndexedCondition> conditions,
                                                                   std::string_view start, std::string_view end) {
  if (conditions.empty()) return std::nullopt;
  Candidates candidates;
  std::vector<ChangePointer> changes;  // released after the lock
  std::scoped_lock index_lock(index_mutex_);
  bool complete = false;
  {
    std::scoped_lock lock(mutex_);
    if (tree_.size() < kIndexedObjects) return std::nullopt;
    candidates.snapshot = {tree_, revision_};
    const auto first = first_after(indexed_);
    // Beyond some part of all objects, making the index again is cheaper.
    complete = indexed_ >= forgotten_ && static_cast<size_t>(recent_.cend() - first) < tree_.size() / 8;
    if (complete) changes.assign(first, recent_.cend());
  }
  if (!complete) index_.clear();
  for (const ChangePointer& change : changes) index_.apply(change->before, change->after);
  indexed_ = candidates.snapshot.revision;
  auto found = index_.find(conditions, start, end, candidates.snapshot.tree);
  if (!found) return std::nullopt;
  candidates.objects = std::move(*found);
  return candidates;
}

// Writing.

std::shared_ptr<ResourceCache::PendingWrite> ResourceCache::begin_write(std::string key, SharedBytes value,
                                                                        api::Object object) {
  refine(object);
  auto write = std::make_shared<PendingWrite>(std::move(key), std::move(value), std::move(object));
  std::scoped_lock lock(mutex_);
  pending_[write->value.get()] = write;
  return write;
}

CachedPointer ResourceCache::finish_write(const std::shared_ptr<PendingWrite>& write, store::Revision revision) {
  CachedPointer object = write->resolve(revision, families_);
  std::scoped_lock lock(mutex_);
  pending_.erase(write->value.get());
  acknowledge(object->key(), revision, object);
  return object;
}

void ResourceCache::abandon_write(const std::shared_ptr<PendingWrite>& write) {
  std::scoped_lock lock(mutex_);
  pending_.erase(write->value.get());
}

void ResourceCache::note_write(const std::string& key, store::Revision revision, CachedPointer object) {
  std::scoped_lock lock(mutex_);
  acknowledge(key, revision, std::move(object));
}

void ResourceCache::acknowledge(const std::string& key, store::Revision revision, CachedPointer object) {
  written_ = std::max(written_, revision);
  if (revision_ >= revision) return;
  Written& written = acknowledged_[key];
  if (written.revision < revision) written = {revision, std::move(object)};
}

// Watchers.

Status ResourceCache::add_watcher(const std::shared_ptr<Watcher>& watcher, store::Revision after) {
  if (after > latest().revision) {
    // The cache may lag behind a write just answered; the store does not. If it has not come so far either it was
    // restored from a backup: what it has lost tells no event, so the client must list again.
    TRY_ASSIGN(const store::Revision newest, options_.store->current_revision());
    if (after > newest) {
      return api::expired(fmt::format("resource version {} is newer than the store's newest, {}", after, newest));
    }
  }
  if (after < loaded_at_) TRY(recall(after));
  std::scoped_lock lock(mutex_);
  if (broken_) return cache_replaced();
  if (after < forgotten_) return api::too_old_resource_version(after, forgotten_);
  auto [map, what] = watchers_->place(*watcher);
  (*map)[*what].push_back(watcher);
  ++watchers_->count;
  if (watcher->wants_bookmarks() && !bookmark_timer_armed_) arm_bookmarks();
  return {};
}

void ResourceCache::remove_watcher(const Watcher* watcher) {
  std::shared_ptr<Watcher> removed;  // released after the lock
  std::scoped_lock lock(mutex_);
  auto [map, what] = watchers_->place(*watcher);
  auto list = map->find(*what);
  if (list == map->end()) return;
  auto found = std::find_if(list->second.begin(), list->second.end(),
                            [&](const std::shared_ptr<Watcher>& each) { return each.get() == watcher; });
  if (found == list->second.end()) return;
  removed = std::move(*found);
  *found = std::move(list->second.back());
  list->second.pop_back();
  if (list->second.empty()) map->erase(list);
  --watchers_->count;
}

Result<std::vector<ChangePointer>> ResourceCache::changes_after(store::Revision revision, size_t limit,
                                                                Watcher& watcher) {
  const WatchScope& scope = watcher.scope();
  const uint32_t wanted = scope_hash(scope.node ? *scope.node : scope.key);
  const auto may_be_in_scope = [&](const ChangePointer& change, const ScopeHashes& hashes) {
    if (scope.node) return hashes.node_before == wanted || hashes.node_after == wanted;
    return watcher.combines() || ((scope.key.empty() || hashes.key == wanted) && scope.has_key(change->key()));
  };
  std::scoped_lock lock(mutex_);
  if (revision < forgotten_) return api::too_old_resource_version(revision, forgotten_);
  std::vector<ChangePointer> changes;
  auto next = first_after(revision);
  for (auto hashes = recent_scopes_.cbegin() + (next - recent_.cbegin()); next != recent_.end(); ++next, ++hashes) {
    if (may_be_in_scope(*next, *hashes)) changes.push_back(*next);
    // Whole revisions: the watcher continues after the last.
    if (changes.size() >= limit && (*next)->last) break;
  }
  if (changes.empty()) watcher.live = true;
  return changes;
}

void ResourceCache::pause_watcher(Watcher& watcher) {
  std::scoped_lock lock(mutex_);
  watcher.live = false;
}

void ResourceCache::request_progress() {
  std::scoped_lock lock(watch_mutex_);
  if (watch_) watch_->request_progress();
}

void ResourceCache::request_bookmarks() {
  {
    std::scoped_lock lock(mutex_);
    bookmarks_due_ = true;
  }
  request_progress();
}

void ResourceCache::request_expiry(std::weak_ptr<Watcher> watcher) {
  {
    std::scoped_lock lock(mutex_);
    expiring_.push_back(std::move(watcher));
  }
  request_progress();
}

void ResourceCache::arm_bookmarks() {
  bookmark_timer_armed_ = true;
  // The callback replaces the timer that waits for it, so it must keep the cache itself.
  bookmark_timer_ = options_.clock->call_after(kBookmarkInterval, [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->on_bookmark_timer();
  });
}

void ResourceCache::on_bookmark_timer() {
  {
    std::scoped_lock lock(mutex_);
    bookmark_timer_armed_ = false;
    if (broken_ || watchers_->count == 0) return;
    arm_bookmarks();
  }
  request_bookmarks();
}

}  // namespace trireme::apiserver
