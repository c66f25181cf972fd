#include "apiserver/watch/storage.h"

#include <chrono>

#include "api/status_convert.h"

namespace trireme::apiserver {

namespace {

constexpr Duration kLeaseSharing = std::chrono::minutes(1);
constexpr int kLeaseObjects = 1000;
/// Room for what encryption adds to a value.
constexpr size_t kEncryptionReserve = 4096;

/// After a conflict: waits until the cache holds what the write collided with. Otherwise whoever tries again would read
/// the same old state, as often as it likes.
void catch_up(ResourceCache& cache, const Status& status) {
  if (!status.is(Reason::kConflict)) return;
  if (auto newest = cache.store().current_revision(); newest.ok()) (void)cache.not_older_than(*newest);
}

}  // namespace

Storage::Storage(std::shared_ptr<Caches> caches, std::shared_ptr<Clock> clock, Duration event_ttl)
    : caches_(std::move(caches)), clock_(std::move(clock)), event_ttl_(event_ttl) {}

std::string Storage::key(const api::ResourceInfo& resource, std::string_view ns, std::string_view name) const {
  return object_key(key_prefix(caches_->options().prefix, resource), resource, ns, name);
}

Result<CachedPointer> Storage::get(const api::ResourceInfo& resource, std::string_view ns, std::string_view name) {
  TRY_ASSIGN(CachedPointer found, caches_->get_current(resource, ns, name));
  return CachedObject::unpacked(std::move(found));
}

Result<CachedPointer> Storage::put(const api::ResourceInfo& resource, api::Object object, store::Revision expected,
                                   bool dry_run, Oversize oversize) {
  std::string key = this->key(resource, object.metadata().namespace_, object.metadata().name);
  TRY_ASSIGN(auto cache, caches_->for_one_object(resource));
  if (dry_run) {
    if (expected == 0) {
      const Status existing =
          caches_->get_current(resource, object.metadata().namespace_, object.metadata().name).status();
      if (existing.ok()) return Status(Reason::kConflict, "the key exists already");
      if (!existing.is(Reason::kNotFound)) return existing;
      object.metadata().resource_version.clear();
    }
    if (cache) cache->refine(object);
    return std::make_shared<const CachedObject>(std::move(key), expected, std::move(object));
  }
  SharedBytes value = share(encode_stored(object));
  if (oversize == Oversize::kDropManagedFields && value->size() + kEncryptionReserve > store::kMaxValueBytes) {
    object.metadata().managed_fields.clear();
    value = share(encode_stored(object));
  }
  if (!cache) {
    TRY_ASSIGN(const store::Revision revision, write(resource, key, value, expected));
    object.metadata().resource_version = std::to_string(revision);
    auto written = std::make_shared<const CachedObject>(key, revision, object);
    note_write(resource, key, revision, written);
    return written;
  }
  auto pending = cache->begin_write(key, value, std::move(object));
  const auto revision = write(resource, key, value, expected);
  if (!revision.ok()) {
    cache->abandon_write(pending);
    catch_up(*cache, revision.status());
    return revision.status();
  }
  CachedPointer written = cache->finish_write(pending, *revision);
  // The cache's successor may have read the store before this write.
  if (cache->broken()) note_write(resource, key, *revision, written);
  return written;
}

Result<store::Revision> Storage::write(const api::ResourceInfo& resource, const std::string& key,
                                       const SharedBytes& value, store::Revision expected) {
  store::Store& store = caches_->store_of(resource);
  if (!api::is_event(resource)) return store.put(key, value, expected, 0);
  TRY_ASSIGN(const store::LeaseId lease, event_lease(store));
  auto revision = store.put(key, value, expected, lease);
  if (revision.status().is(Reason::kNotFound)) {
    // An etcd that was restored from a snapshot has lost the lease. The next event gets a new one.
    const std::scoped_lock lock(lease_mutex_);
    if (lease_ == lease) lease_ = 0;
  }
  return revision;
}

void Storage::note_write(const api::ResourceInfo& resource, const std::string& key, store::Revision revision,
                         CachedPointer object) {
  // A cache that starts later reads the write from the store.
  const auto cache = caches_->for_one_object(resource);
  if (cache.ok() && *cache) (*cache)->note_write(key, revision, std::move(object));
}

Status Storage::remove(const api::ResourceInfo& resource, const CachedObject& object, bool dry_run) {
  if (dry_run) return {};
  TRY_ASSIGN(auto cache, caches_->for_one_object(resource));
  auto revision = caches_->store_of(resource).remove(object.key(), object.revision());
  if (!revision.ok()) {
    if (cache) catch_up(*cache, revision.status());
    return revision.status();
  }
  note_write(resource, object.key(), *revision, nullptr);
  return {};
}

Result<store::LeaseId> Storage::event_lease(store::Store& store) {
  std::scoped_lock lock(lease_mutex_);
  Duration now = clock_->monotonic();
  if (lease_ == 0 || now - lease_since_ > kLeaseSharing || lease_uses_ >= kLeaseObjects) {
    auto seconds = std::chrono::duration_cast<std::chrono::seconds>(event_ttl_ + kLeaseSharing).count();
    TRY_ASSIGN(lease_, store.grant_lease(seconds));
    lease_since_ = now;
    lease_uses_ = 0;
  }
  ++lease_uses_;
  return lease_;
}

}  // namespace trireme::apiserver
