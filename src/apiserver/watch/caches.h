#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "api/object.h"
#include "api/scheme.h"
#include "api/selectors.h"
#include "apiserver/watch/cached_object.h"
#include "base/clock.h"
#include "base/result.h"
#include "store/store.h"

namespace trireme::apiserver {

class ResourceCache;
class Watcher;

struct CachesOptions {
  std::shared_ptr<store::Store> store;
  std::shared_ptr<Clock> clock;
  std::string prefix = "/registry";
  /// No other process writes to the store: a read is current as soon as this process' own writes have arrived.
  /// Otherwise every consistent read asks the store for its revision.
  bool sole_writer = true;
  /// See Caches::set_refine.
  std::function<void(const api::ResourceInfo& resource, api::Object& object)> refine = nullptr;
  /// Where events are kept, with revisions of its own. Null: in `store`.
  std::shared_ptr<store::Store> event_store = nullptr;
};

/// The watch caches of all resources: the server's shared, decoded view of the store. A resource's cache starts with
/// its first use and then stays. Events are many and rarely read: theirs starts with a list or a watch, and ends after
/// some minutes without one. Versions of one resource share one cache. Thread-safe.
class Caches {
 public:
  explicit Caches(CachesOptions options);
  ~Caches();
  Caches(const Caches&) = delete;
  Caches& operator=(const Caches&) = delete;

  /// The running cache of `resource` (any of its versions). Fails when the store cannot be read.
  Result<std::shared_ptr<ResourceCache>> of(const api::ResourceInfo& resource);
  /// Calls `use` with that cache and returns its result. If it fails because the cache was replaced meanwhile, as when
  /// a definition changes, `use` is called again with the new one.
  template <typename Use>
  auto read(const api::ResourceInfo& resource, Use use) -> decltype(use(std::shared_ptr<ResourceCache>())) {
    for (int attempt = 1;; ++attempt) {
      TRY_ASSIGN(const auto cache, of(resource));
      auto result = use(cache);
      if (result.ok() || attempt == kMaxReadAttempts || !is_replaced(*cache)) return result;
    }
  }
  /// The cache once it has reached the state of `ResourceCache::recent`, or of `current`.
  Result<std::shared_ptr<ResourceCache>> recent(const api::ResourceInfo& resource);
  Result<std::shared_ptr<ResourceCache>> current(const api::ResourceInfo& resource);
  /// The running cache, for reading or writing one object. Null while events have no cache.
  Result<std::shared_ptr<ResourceCache>> for_one_object(const api::ResourceInfo& resource);
  store::Store& store_of(const api::ResourceInfo& resource) const;

  // For what the server itself needs to know: who may do what, which policies hold. Where other servers write, too,
  // their last writes may be missing, as in upstream's informers; requests of clients read `ResourceCache::current`.

  /// One object (all own writes included), in its storage version; NotFound only when the store has none either.
  Result<CachedPointer> get(const api::ResourceInfo& resource, std::string_view ns, std::string_view name);
  /// The same with every acknowledged write included.
  Result<CachedPointer> get_current(const api::ResourceInfo& resource, std::string_view ns, std::string_view name);
  /// Null if the cache has no such object. It never asks the store.
  Result<CachedPointer> find(const api::ResourceInfo& resource, std::string_view ns, std::string_view name);
  /// Waits until there is such an object, up to `limit` of real time.
  void await(const api::ResourceInfo& resource, std::string_view ns, std::string_view name,
             std::chrono::milliseconds limit);
  /// The objects in `ns` ("" for all) whose labels match, in their storage version.
  Result<std::vector<CachedPointer>> list(const api::ResourceInfo& resource, std::string_view ns = {},
                                          const api::LabelSelector& selector = {});

  /// `get` of a type that is its resource's storage version: roles, secrets, namespaces, pods, …
  template <typename T>
  Result<std::shared_ptr<const T>> get(std::string_view ns, std::string_view name) {
    auto found = get(api::resource_of<T>(), ns, name);
    if (!found.ok()) return found.status();
    return std::shared_ptr<const T>(*found, (*found)->object().template as<T>());
  }
  template <typename T>
  Result<std::vector<std::shared_ptr<const T>>> list(std::string_view ns = {},
                                                     const api::LabelSelector& selector = {}) {
    auto found = list(api::resource_of<T>(), ns, selector);
    if (!found.ok()) return found.status();
    std::vector<std::shared_ptr<const T>> typed;
    typed.reserve(found->size());
    for (const CachedPointer& each : *found) typed.emplace_back(each, each->object().template as<T>());
    return typed;
  }
  /// The revision of the newest change of `resource` that its cache holds: unchanged means that derived state (RBAC
  /// indexes) is still good. Cheap.
  Result<store::Revision> changed_at(const api::ResourceInfo& resource);
  /// Whether the current objects of `resource` can be read without waiting for the store.
  bool at_hand(const api::ResourceInfo& resource);

  /// Called with every object that is decoded from the store from now on, by caches that start later. It must not wait.
  /// Set before serving.
  void set_refine(std::function<void(const api::ResourceInfo& resource, api::Object& object)> refine);
  /// Drops what is known of `resource`: watches end, and the next use reads the store again.
  void forget(const api::ResourceInfo& resource);

  /// The watches of all resources.
  std::vector<std::shared_ptr<Watcher>> watchers();
  std::vector<std::shared_ptr<ResourceCache>> loaded();
  /// Ends every watch and stops following the store. Called before the store goes away.
  void stop();

  /// The store has forgotten the states before `revision`. Lists of those states then expire, also where a cache could
  /// still answer them, so that a client meets the same limit with every kind.
  void note_compaction(store::Revision revision) { compacted_ = revision; }
  bool is_compacted(store::Revision revision) const { return revision < compacted_; }

  const CachesOptions& options() const { return options_; }

 private:
  /// One resource's place, so that reading a large one at its first use does not hold up the others.
  struct Slot {
    std::mutex mutex;
    std::shared_ptr<ResourceCache> cache;
    bool is_retired = false;  ///< `forget` has taken it out of use.
    bool was_read = false;    ///< Since `release_timer` was armed.
    std::unique_ptr<Clock::Timer> release_timer;
  };
  /// A store that ends every watch at once must not keep a request in a loop.
  static constexpr int kMaxReadAttempts = 8;

  static bool is_replaced(const ResourceCache& cache);
  /// The slot that is in use, and its lock. Null after `stop`.
  std::pair<std::shared_ptr<Slot>, std::unique_lock<std::mutex>> lock_slot(const api::ResourceInfo& resource);
  /// Starts the cache, or replaces a broken one. Called with the slot locked.
  Status fill(Slot& slot, const api::ResourceInfo& resource);
  /// Ends the slot's cache after an interval without readers. Called with the slot locked.
  static void release_when_unread(const std::shared_ptr<Slot>& slot, Clock& clock);
  Result<CachedPointer> read_from_store(const api::ResourceInfo& resource, const std::string& key) const;
  std::shared_ptr<Slot> slot_of(const api::ResourceInfo& resource);

  CachesOptions options_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Slot>, std::less<>> slots_;  ///< By key prefix.
  std::unordered_map<const api::ResourceInfo*, std::shared_ptr<Slot>> known_;
  /// Key prefixes whose clients must list again, because the definition has changed or the store may have been
  /// restored.
  std::set<std::string> forgotten_;
  store::Revision first_loaded_at_ = 0;  ///< The revision at which the first cache read `options_.store`.
  bool stopped_ = false;
  std::atomic<store::Revision> compacted_ = 0;
};

/// "/registry/pods/" for pods: where upstream keeps a resource, with a slash at the end.
std::string key_prefix(std::string_view registry, const api::ResourceInfo& resource);
/// Where an object is kept below its resource's `prefix`.
std::string object_key(std::string prefix, const api::ResourceInfo& resource, std::string_view ns,
                       std::string_view name);

}  // namespace trireme::apiserver
