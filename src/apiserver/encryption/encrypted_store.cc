#include "apiserver/encryption/encrypted_store.h"

#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "apiserver/watch/cached_object.h"
#include "base/log.h"
#include "store/encrypted_marker.h"

namespace trireme::apiserver::encryption {
namespace {

constexpr int64_t kRewritePage = 200;
constexpr size_t kMostUnreadable = 100;

Status no_key_for(const std::string& key) {
  return Status::internal(key + " is encrypted, and --encryption-provider-config has no key that decrypts it");
}

}  // namespace

/// Decrypts entries, and remembers some of those that it has no key for. Thread-safe.
class EncryptedStore::Decrypter {
 public:
  explicit Decrypter(std::shared_ptr<const CurrentKeyring> keyring) : keys(std::move(keyring)) {}

  /// False, with the entry unchanged, when no key decrypts it.
  Result<bool> decrypt(store::KeyValue& entry) {
    if (!entry.value || !entry.value->starts_with(store::kEncryptedMarker)) return true;
    auto plain = keys->get().decrypt(*entry.value, entry.key);
    if (plain.ok()) {
      entry.value = share(std::move(plain->value));
      return true;
    }
    if (!plain.status().is(Reason::kNotFound)) return plain.status();
    const std::lock_guard lock(mutex_);
    if (unreadable_.empty()) log::error("This server is not ready", {{"error", no_key_for(entry.key)}});
    if (unreadable_.size() < kMostUnreadable) unreadable_.insert(entry.key);
    return false;
  }

  std::optional<std::string> an_unreadable_key() {
    const std::lock_guard lock(mutex_);
    return unreadable_.empty() ? std::nullopt : std::optional(*unreadable_.begin());
  }

  void forget(const std::string& key) {
    const std::lock_guard lock(mutex_);
    unreadable_.erase(key);
  }

  const std::shared_ptr<const CurrentKeyring> keys;

 private:
  std::mutex mutex_;
  std::set<std::string> unreadable_;
};

class EncryptedStore::Sink final : public store::WatchSink {
 public:
  Sink(std::shared_ptr<store::WatchSink> next, std::shared_ptr<Decrypter> decrypter)
      : next_(std::move(next)), decrypter_(std::move(decrypter)) {}

  void events(std::vector<store::Event> batch) override {
    if (ended_) return;
    for (store::Event& event : batch) {
      const auto decrypted = decrypter_->decrypt(event.entry);
      if (!decrypted.ok()) return ended(decrypted.status());
      // A watch cache would take an object that it cannot decode for deleted.
      if (!*decrypted) return ended(no_key_for(event.entry.key));
    }
    next_->events(std::move(batch));
  }
  void progress(store::Revision revision) override {
    if (!ended_) next_->progress(revision);
  }
  void ended(const Status& status) override {
    if (!std::exchange(ended_, true)) next_->ended(status);
  }

 private:
  const std::shared_ptr<store::WatchSink> next_;
  const std::shared_ptr<Decrypter> decrypter_;
  bool ended_ = false;
};

EncryptedStore::EncryptedStore(std::shared_ptr<store::Store> inner, std::shared_ptr<const CurrentKeyring> keys)
    : ForwardingStore(std::move(inner)), decrypter_(std::make_shared<Decrypter>(std::move(keys))) {}

Result<store::RangeResult> EncryptedStore::range(std::string_view start, std::string_view end,
                                                 const store::RangeOptions& options) {
  TRY_ASSIGN(store::RangeResult result, inner_->range(start, end, options));
  for (store::KeyValue& entry : result.entries) TRY(decrypter_->decrypt(entry).status());
  return result;
}

Result<store::Revision> EncryptedStore::put(std::string_view key, SharedBytes value, store::Revision expected,
                                            store::LeaseId lease) {
  if (keys().first_key(key) == nullptr) return inner_->put(key, std::move(value), expected, lease);
  const auto pinned = decrypter_->keys->pin();
  TRY_ASSIGN(std::string encrypted, keys().encrypt(*value, key));
  return inner_->put(key, share(std::move(encrypted)), expected, lease);
}

Result<std::unique_ptr<store::Watch>> EncryptedStore::watch(std::string_view start, std::string_view end,
                                                            store::Revision after,
                                                            std::shared_ptr<store::WatchSink> sink) {
  return inner_->watch(start, end, after, std::make_shared<Sink>(std::move(sink), decrypter_));
}

const Keyring& EncryptedStore::keys() const { return decrypter_->keys->get(); }

Status EncryptedStore::check() const {
  for (const Scope& scope : keys().scopes()) {
    for (const Key& key : scope.keys) {
      if (key.kms) TRY(key.kms->check());
    }
  }
  return {};
}

Status EncryptedStore::check_readable() {
  while (const std::optional<std::string> key = decrypter_->an_unreadable_key()) {
    const auto entry = get(*key);
    if (!entry.ok() && !entry.status().is(Reason::kNotFound)) return entry.status();
    if (entry.ok() && entry->value->starts_with(store::kEncryptedMarker)) return no_key_for(*key);
    decrypter_->forget(*key);
  }
  return {};
}

Result<int64_t> EncryptedStore::rewrite_stale(const std::stop_token& stop) {
  const Keyring& keys = decrypter_->keys->get();
  int64_t rewritten = 0;
  for (const Scope& scope : keys.scopes()) {
    for (std::string start = scope.prefix; !stop.stop_requested();) {
      TRY_ASSIGN(auto page, inner_->range(start, store::prefix_end(scope.prefix), {.limit = kRewritePage}));
      if (page.entries.empty()) break;
      start = page.entries.back().key + '\0';
      for (store::KeyValue& entry : page.entries) {
        if (keys.is_current(*entry.value, entry.key)) continue;
        TRY_ASSIGN(const bool decrypted, decrypter_->decrypt(entry));
        if (!decrypted) return no_key_for(entry.key);
        // A concurrent write has already used the first key.
        const Status written = put(entry.key, entry.value, entry.mod_revision, entry.lease).status();
        if (!written.ok() && !written.is(Reason::kConflict) && !written.is(Reason::kNotFound)) return written;
        if (written.ok()) ++rewritten;
      }
    }
  }
  return rewritten;
}

}  // namespace trireme::apiserver::encryption
