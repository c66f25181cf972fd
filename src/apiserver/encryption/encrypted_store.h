#pragma once

#include <memory>
#include <stop_token>

#include "apiserver/encryption/providers.h"
#include "store/forwarding_store.h"

namespace trireme::apiserver::encryption {

/// Encrypts values on their way into another store. A range passes a value that no key decrypts on as it is stored, and
/// a watch ends at such a value. A read fails while a KMS plugin that it needs is down. With an empty keyring nothing
/// is encrypted, but values without a key are noticed all the same.
class EncryptedStore final : public store::ForwardingStore {
 public:
  EncryptedStore(std::shared_ptr<store::Store> inner, std::shared_ptr<const CurrentKeyring> keys);

  const Keyring& keys() const;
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

 private:
  class Decrypter;
  class Sink;

  const std::shared_ptr<Decrypter> decrypter_;  ///< Shared with the sinks of watches.
};

}  // namespace trireme::apiserver::encryption
