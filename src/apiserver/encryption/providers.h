#pragma once

#include <atomic>
#include <list>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

#include "apiserver/encryption/ciphers.h"
#include "apiserver/encryption/kms.h"
#include "base/result.h"
#include "store/etcd/key_space.h"

/// Encryption at rest, in upstream's formats. https://kubernetes.io/docs/tasks/administer-cluster/encrypt-data/
namespace trireme::apiserver::encryption {

/// One key of one provider.
struct Key {
  Cipher cipher = Cipher::kIdentity;
  std::string marker;  ///< What its values begin with: "k8s:enc:aesgcm:v1:NAME:".
  std::string secret;
  std::shared_ptr<Kms> kms;  ///< In place of the secret.

  bool has_written(std::string_view value) const;
  /// Whether writing the value again would use the same key.
  bool is_current(std::string_view value) const;
  /// `place` is the value's key in the store, which AES-GCM authenticates.
  Result<std::string> encrypt(std::string_view plain, std::string_view place) const;
  Result<std::string> decrypt(std::string_view value, std::string_view place) const;
};

/// The values below `prefix` are written with the first key and read with any.
struct Scope {
  std::string prefix;
  std::vector<Key> keys;
};

/// The scopes of one configuration, for the values of one store. Keys of the store begin with /registry. As in
/// upstream, a value is bound to its key in etcd, which begins with --etcd-prefix instead. Values that are bound to the
/// store's key are read too, because earlier releases wrote those. Thread-safe.
class Keyring {
 public:
  struct Decrypted {
    std::string value;
    const Key* key = nullptr;      ///< The one that has decrypted it.
    bool bound_to_prefix = false;  ///< A store with another prefix could not decrypt it.
  };

  /// `etcd_prefix` is empty for the embedded store.
  explicit Keyring(std::vector<Scope> scopes, std::string_view etcd_prefix = {})
      : scopes_(std::move(scopes)), etcd_keys_(etcd_prefix) {}

  const std::vector<Scope>& scopes() const { return scopes_; }
  /// The key that writes the value of `place`; null outside of all scopes.
  const Key* first_key(std::string_view place) const;
  /// `place` must be in a scope.
  Result<std::string> encrypt(std::string_view plain, std::string_view place) const;
  /// For a value that begins with kEncryptedMarker. NotFound when no key decrypts it, ServiceUnavailable while a KMS
  /// plugin fails.
  Result<Decrypted> decrypt(std::string_view value, std::string_view place) const;
  /// Whether writing the value again would use the same key and bind it to the same place.
  bool is_current(std::string_view value, std::string_view place) const;

 private:
  const Scope* scope_of(std::string_view place) const;

  std::vector<Scope> scopes_;
  store::etcd::KeySpace etcd_keys_;
};

/// The keyring that is in use. Replaced ones live as long as this object, so readers need no lock. Thread-safe.
class CurrentKeyring {
 public:
  explicit CurrentKeyring(Keyring first) { replace(std::move(first)); }

  const Keyring& get() const { return *current_.load(std::memory_order_acquire); }
  /// Waits for the writers that hold `pin`, so that no value is stored under the earlier keyring afterwards.
  void replace(Keyring next);
  std::shared_lock<std::shared_mutex> pin() const;

 private:
  mutable std::mutex turnstile_;  ///< Keeps new writers from starving `replace`.
  mutable std::shared_mutex pinned_;
  std::list<Keyring> all_;
  std::atomic<const Keyring*> current_ = nullptr;
};

/// The file --encryption-provider-config. The first scope that has a value decides.
Result<std::vector<Scope>> read_scopes(const std::string& file, const std::shared_ptr<Clock>& clock);

}  // namespace trireme::apiserver::encryption
