#pragma once

#include <memory>
#include <stop_token>

#include "apiserver/encryption/providers.h"
#include "store/store.h"

namespace trireme::apiserver::encryption {

/// Encrypts values on their way into another store. A range passes a value that no key decrypts on as it is stored, and
/// a watch ends at such a value. A read fails while a KMS plugin that it needs is down. With an empty keyring nothing
/// is encrypted, but values without a key are noticed all the same.
class EncryptedStore final : public store::Store {
 public:
  EncryptedStore(std::shared_ptr<store::Store> inner, Keyring keys);

  /// Fails while a KMS plugin is not healthy.
  Status check() const;
  /// Fails while the store has a value that this server has met and cannot decrypt.
  Status check_readable();
  /// Writes the values again that are not under their first key, and returns how many.
  Result<int64_t> rewrite_stale(const std::stop_token& stop);

  Result<store::RangeResult> range(std::string_view start, std::string_view end,
                                   const store::RangeOptions& options) override;
  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override;
  Result<std::unique_ptr<store::Watch>> watch(std::string_view start, std::string_view end, store::Revision after,
                                              std::shared_ptr<store::WatchSink> sink) override;

  Result<store::Revision> remove(std::string_view key, store::Revision expected) override {
    return inner_->remove(key, expected);
  }
  Result<store::Revision> current_revision() override { return inner_->current_revision(); }
  Status compact(store::Revision revision) override { return inner_->compact(revision); }
  Result<store::LeaseId> grant_lease(int64_t ttl_seconds) override { return inner_->grant_lease(ttl_seconds); }
  Status keep_alive(store::LeaseId lease) override { return inner_->keep_alive(lease); }
  Status revoke_lease(store::LeaseId lease) override { return inner_->revoke_lease(lease); }
  Result<int64_t> size_bytes() override { return inner_->size_bytes(); }

 private:
  class Decrypter;
  class Sink;

  const std::shared_ptr<store::Store> inner_;
  const std::shared_ptr<Decrypter> decrypter_;  ///< Shared with the sinks of watches.
};

}  // namespace trireme::apiserver::encryption
