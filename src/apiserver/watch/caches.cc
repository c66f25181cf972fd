#include "apiserver/watch/caches.h"

#include <array>

#include "api/custom_resource.h"
#include "api/status_convert.h"
#include "apiserver/watch/resource_cache.h"
#include "base/free_memory.h"

namespace trireme::apiserver {

namespace {

constexpr Duration kUnreadInterval = std::chrono::minutes(5);

/// Resources that upstream keeps under another name than their own.
struct OddPrefix {
  std::string_view group;
  std::string_view resource;
  std::string_view prefix;
};
constexpr std::array<OddPrefix, 5> kOddPrefixes = {{
    {"", "replicationcontrollers", "controllers"},
    {"", "nodes", "minions"},
    {"", "services", "services/specs"},
    {"", "endpoints", "services/endpoints"},
    {"networking.k8s.io", "ingresses", "ingress"},
}};

}  // namespace

std::string key_prefix(std::string_view registry, const api::ResourceInfo& resource) {
  std::string prefix(registry);
  prefix += '/';
  for (const OddPrefix& odd : kOddPrefixes) {
    if (odd.group == resource.group && odd.resource == resource.resource) return prefix.append(odd.prefix) + '/';
  }
  // Custom kinds, and the two API groups that upstream serves by servers of their own, keep the group in the key.
  if (api::is_custom(*resource.type) || resource.group == "apiextensions.k8s.io" ||
      resource.group == "apiregistration.k8s.io") {
    prefix.append(resource.group) += '/';
  }
  return prefix.append(resource.resource) + '/';
}

std::string object_key(std::string prefix, const api::ResourceInfo& resource, std::string_view ns,
                       std::string_view name) {
  if (resource.namespaced) prefix.append(ns) += '/';
  prefix.append(name);
  return prefix;
}

Caches::Caches(CachesOptions options) : options_(std::move(options)) {}

Caches::~Caches() { stop(); }

std::shared_ptr<Caches::Slot> Caches::slot_of(const api::ResourceInfo& resource) {
  std::scoped_lock lock(mutex_);
  if (stopped_) return nullptr;
  std::shared_ptr<Slot>& known = known_[&resource];
  if (!known) {
    std::shared_ptr<Slot>& slot = slots_[key_prefix(options_.prefix, resource)];
    if (!slot) slot = std::make_shared<Slot>();
    known = slot;
  }
  return known;
}

std::pair<std::shared_ptr<Caches::Slot>, std::unique_lock<std::mutex>> Caches::lock_slot(
    const api::ResourceInfo& resource) {
  while (std::shared_ptr<Slot> slot = slot_of(resource)) {
    std::unique_lock lock(slot->mutex);
    if (!slot->is_retired) return {std::move(slot), std::move(lock)};
  }
  return {};
}

bool Caches::is_replaced(const ResourceCache& cache) { return cache.broken(); }

Result<std::shared_ptr<ResourceCache>> Caches::of(const api::ResourceInfo& resource) {
  const auto [slot, lock] = lock_slot(resource);
  if (!slot) return Status::unavailable("the server is shutting down");
  TRY(fill(*slot, resource));
  slot->was_read = true;
  if (!slot->release_timer && api::is_event(resource)) release_when_unread(slot, *options_.clock);
  return slot->cache;
}

Result<std::shared_ptr<ResourceCache>> Caches::for_one_object(const api::ResourceInfo& resource) {
  const auto [slot, lock] = lock_slot(resource);
  if (!slot) return Status::unavailable("the server is shutting down");
  if (slot->cache || !api::is_event(resource)) TRY(fill(*slot, resource));
  return slot->cache;
}

store::Store& Caches::store_of(const api::ResourceInfo& resource) const {
  return options_.event_store && api::is_event(resource) ? *options_.event_store : *options_.store;
}

Status Caches::fill(Slot& slot, const api::ResourceInfo& resource) {
  if (slot.cache && !slot.cache->broken()) return {};
  const std::string prefix = key_prefix(options_.prefix, resource);
  // Here, and not where the last reference goes: that may be the store's thread, in the middle of a call.
  if (slot.cache) slot.cache->stop();
  std::unique_lock lock(mutex_);
  if (slot.cache) forgotten_.insert(prefix);
  CachesOptions options = options_;
  lock.unlock();
  slot.cache.reset();
  const bool is_event = api::is_event(resource);
  if (is_event && options.event_store) options.store = options.event_store;
  const api::ResourceInfo* stored =
      api::find_resource(resource.storage.group, resource.storage.version, resource.resource);
  TRY_ASSIGN(slot.cache, ResourceCache::start(options, stored != nullptr ? *stored : resource, prefix));
  lock.lock();
  if (!is_event && first_loaded_at_ == 0) first_loaded_at_ = slot.cache->loaded_at();
  // Clients know revisions of events from times without a cache, and those of a shared store from other servers.
  const bool knows_later = is_event || !options.sole_writer;
  if (!forgotten_.contains(prefix))
    slot.cache->allow_recall_up_to(knows_later ? slot.cache->loaded_at() : first_loaded_at_);
  return {};
}

void Caches::release_when_unread(const std::shared_ptr<Slot>& slot, Clock& clock) {
  slot->was_read = false;
  slot->release_timer = clock.call_after(kUnreadInterval, [weak = std::weak_ptr(slot), &clock] {
    const std::shared_ptr<Slot> own = weak.lock();
    if (!own) return;
    std::unique_lock lock(own->mutex);
    const std::unique_ptr<Clock::Timer> ended = std::move(own->release_timer);
    if (!own->cache) return;
    if (own->was_read || !own->cache->watchers().empty()) return release_when_unread(own, clock);
    std::shared_ptr<ResourceCache> unread = std::move(own->cache);
    unread->stop();
    lock.unlock();
    unread.reset();
    release_free_memory();
  });
}

Result<CachedPointer> Caches::read_from_store(const api::ResourceInfo& resource, const std::string& key) const {
  Result<store::KeyValue> entry = store_of(resource).get(key);
  if (entry.status().is(Reason::kNotFound)) return CachedPointer();
  TRY(entry.status());
  TRY_ASSIGN(api::Object object, decode_stored(resource, *entry));
  return std::make_shared<const CachedObject>(key, entry->mod_revision, object);
}

Result<CachedPointer> Caches::get(const api::ResourceInfo& resource, std::string_view ns, std::string_view name) {
  if (!options_.sole_writer) {
    TRY_ASSIGN(CachedPointer known, find(resource, ns, name));
    if (known) return known;
  }
  return get_current(resource, ns, name);
}

Result<CachedPointer> Caches::find(const api::ResourceInfo& resource, std::string_view ns, std::string_view name) {
  return read(resource, [&](const auto& cache) -> Result<CachedPointer> {
    TRY_ASSIGN(const auto snapshot, cache->recent());
    return snapshot.tree.find(object_key(cache->prefix(), resource, ns, name));
  });
}

Result<std::shared_ptr<ResourceCache>> Caches::recent(const api::ResourceInfo& resource) {
  return read(resource, [](const auto& cache) -> Result<std::shared_ptr<ResourceCache>> {
    TRY(cache->recent().status());
    return cache;
  });
}

Result<std::shared_ptr<ResourceCache>> Caches::current(const api::ResourceInfo& resource) {
  return read(resource, [](const auto& cache) -> Result<std::shared_ptr<ResourceCache>> {
    TRY(cache->current().status());
    return cache;
  });
}

Result<CachedPointer> Caches::get_current(const api::ResourceInfo& resource, std::string_view ns,
                                          std::string_view name) {
  TRY_ASSIGN(auto cache, for_one_object(resource));
  const std::string key =
      object_key(cache ? cache->prefix() : key_prefix(options_.prefix, resource), resource, ns, name);
  Result<CachedPointer> found = cache ? cache->get(key) : read_from_store(resource, key);
  if (!found.ok() && cache && cache->broken()) found = read(resource, [&](const auto& next) { return next->get(key); });
  if (found.ok() && !*found) return api::not_found(resource, name);
  return found;
}

void Caches::await(const api::ResourceInfo& resource, std::string_view ns, std::string_view name,
                   std::chrono::milliseconds limit) {
  const auto cache = of(resource);
  if (cache.ok()) (*cache)->await(object_key((*cache)->prefix(), resource, ns, name), limit);
}

Result<std::vector<CachedPointer>> Caches::list(const api::ResourceInfo& resource, std::string_view ns,
                                                const api::LabelSelector& selector) {
  TRY_ASSIGN(const auto cache, recent(resource));
  const ResourceCache::Snapshot snapshot = cache->latest();
  std::string start = cache->prefix();
  if (!ns.empty()) start.append(ns) += '/';
  const std::string end = store::prefix_end(start);
  std::vector<CachedPointer> found;
  if (auto candidates = cache->candidates(indexed_conditions(selector), start, end)) {
    found = std::move(candidates->objects);
  } else {
    ObjectTree::Cursor cursor(snapshot.tree, start, end);
    while (const CachedPointer* each = cursor.next()) found.push_back(*each);
  }
  std::erase_if(found, [&](const CachedPointer& each) { return !selector.matches(each->metadata().labels); });
  return found;
}

Result<store::Revision> Caches::changed_at(const api::ResourceInfo& resource) {
  TRY_ASSIGN(const auto cache, recent(resource));
  return cache->changed_at();
}

bool Caches::at_hand(const api::ResourceInfo& resource) {
  const std::shared_ptr<Slot> slot = slot_of(resource);
  if (!slot) return false;
  const std::unique_lock lock(slot->mutex, std::try_to_lock);
  return lock.owns_lock() && slot->cache && slot->cache->at_hand();
}

void Caches::set_refine(std::function<void(const api::ResourceInfo&, api::Object&)> refine) {
  std::scoped_lock lock(mutex_);
  options_.refine = std::move(refine);
}

void Caches::forget(const api::ResourceInfo& resource) {
  std::shared_ptr<Slot> slot;
  {
    std::scoped_lock lock(mutex_);
    auto found = slots_.find(key_prefix(options_.prefix, resource));
    if (found == slots_.end()) return;
    forgotten_.insert(found->first);
    slot = std::move(found->second);
    slots_.erase(found);
    std::erase_if(known_, [&](const auto& each) { return each.second == slot; });
  }
  std::scoped_lock lock(slot->mutex);
  slot->is_retired = true;
  if (slot->cache) slot->cache->stop();
  slot->cache.reset();
}

std::vector<std::shared_ptr<ResourceCache>> Caches::loaded() {
  std::unique_lock lock(mutex_);
  const auto slots = slots_;
  lock.unlock();
  std::vector<std::shared_ptr<ResourceCache>> all;
  for (const auto& [prefix, slot] : slots) {
    const std::scoped_lock slot_lock(slot->mutex);
    if (slot->cache) all.push_back(slot->cache);
  }
  return all;
}

std::vector<std::shared_ptr<Watcher>> Caches::watchers() {
  std::vector<std::shared_ptr<Watcher>> all;
  for (const auto& cache : loaded()) {
    for (auto& watcher : cache->watchers()) all.push_back(std::move(watcher));
  }
  return all;
}

void Caches::stop() {
  std::map<std::string, std::shared_ptr<Slot>, std::less<>> slots;
  {
    std::scoped_lock lock(mutex_);
    stopped_ = true;
    slots.swap(slots_);
    known_.clear();
  }
  for (auto& [prefix, slot] : slots) {
    std::scoped_lock lock(slot->mutex);
    if (slot->cache) slot->cache->stop();
    slot->cache.reset();
  }
}

}  // namespace trireme::apiserver
