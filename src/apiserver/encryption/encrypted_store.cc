#include "apiserver/encryption/encrypted_store.h"

#include <algorithm>

#include "apiserver/watch/cached_object.h"

namespace trireme::apiserver::encryption {
namespace {

constexpr int64_t kRewritePage = 200;

const Scope* scope_of(const std::vector<Scope>& scopes, std::string_view key) {
  const auto found = std::ranges::find_if(scopes, [&](const Scope& each) { return key.starts_with(each.prefix); });
  return found == scopes.end() ? nullptr : &*found;
}

Status decrypt_entry(const std::vector<Scope>& scopes, store::KeyValue& entry) {
  if (!entry.value || !entry.value->starts_with(kEncryptedMarker)) return {};
  const Scope* scope = scope_of(scopes, entry.key);
  if (scope == nullptr) return {};
  for (const Key& key : scope->keys) {
    if (!key.has_written(*entry.value)) continue;
    auto plain = key.decrypt(*entry.value, entry.key);
    if (plain.status().is(Reason::kServiceUnavailable)) return plain.status();
    if (!plain.ok()) continue;
    entry.value = share(std::move(*plain));
    break;
  }
  return {};
}

class DecryptingSink final : public store::WatchSink {
 public:
  DecryptingSink(std::shared_ptr<store::WatchSink> next, std::shared_ptr<const std::vector<Scope>> scopes)
      : next_(std::move(next)), scopes_(std::move(scopes)) {}

  void events(std::vector<store::Event> batch) override {
    for (store::Event& event : batch) {
      if (const Status decrypted = ended_ ? Status() : decrypt_entry(*scopes_, event.entry); !decrypted.ok())
        ended(decrypted);
    }
    if (!ended_) next_->events(std::move(batch));
  }
  void progress(store::Revision revision) override {
    if (!ended_) next_->progress(revision);
  }
  void ended(const Status& status) override {
    if (!std::exchange(ended_, true)) next_->ended(status);
  }

 private:
  const std::shared_ptr<store::WatchSink> next_;
  const std::shared_ptr<const std::vector<Scope>> scopes_;
  bool ended_ = false;
};

}  // namespace

Result<store::RangeResult> EncryptedStore::range(std::string_view start, std::string_view end,
                                                 const store::RangeOptions& options) {
  TRY_ASSIGN(store::RangeResult result, inner_->range(start, end, options));
  for (store::KeyValue& entry : result.entries) TRY(decrypt_entry(*scopes_, entry));
  return result;
}

Result<store::Revision> EncryptedStore::put(std::string_view key, SharedBytes value, store::Revision expected,
                                            store::LeaseId lease) {
  if (const Scope* scope = scope_of(*scopes_, key)) {
    TRY_ASSIGN(std::string encrypted, scope->keys.front().encrypt(*value, key));
    value = share(std::move(encrypted));
  }
  return inner_->put(key, std::move(value), expected, lease);
}

Result<std::unique_ptr<store::Watch>> EncryptedStore::watch(std::string_view start, std::string_view end,
                                                            store::Revision after,
                                                            std::shared_ptr<store::WatchSink> sink) {
  return inner_->watch(start, end, after, std::make_shared<DecryptingSink>(std::move(sink), scopes_));
}

Status EncryptedStore::check() const {
  for (const Scope& scope : *scopes_) {
    for (const Key& key : scope.keys) {
      if (key.kms) TRY(key.kms->check());
    }
  }
  return {};
}

Result<int64_t> EncryptedStore::rewrite_stale(const std::stop_token& stop) {
  int64_t rewritten = 0;
  for (const Scope& scope : *scopes_) {
    for (std::string start = scope.prefix; !stop.stop_requested();) {
      TRY_ASSIGN(auto page, inner_->range(start, store::prefix_end(scope.prefix), {.limit = kRewritePage}));
      if (page.entries.empty()) break;
      start = page.entries.back().key + '\0';
      for (store::KeyValue& entry : page.entries) {
        if (scope_of(*scopes_, entry.key)->keys.front().is_current(*entry.value)) continue;
        TRY(decrypt_entry(*scopes_, entry));
        if (entry.value->starts_with(kEncryptedMarker)) return Status::internal("no key decrypts " + entry.key);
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
