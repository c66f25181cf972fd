#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>

#include "apiserver/api_server.h"
#include "base/clock.h"
#include "base/result.h"
#include "store/store.h"

namespace trireme::store {
class SpaceLedger;
}
namespace trireme::apiserver::encryption {
class CurrentKeyring;
class EncryptedStore;
class Keyring;
}  // namespace trireme::apiserver::encryption

namespace trireme::controlplane {

class WriteEvidence;

/// What an API server must know of its store beyond the store's interface.
struct StoreTraits {
  std::string etcd_prefix;  ///< --etcd-prefix; empty for the embedded store.
  bool may_compact = true;  ///< False with --etcd-compaction-interval=0.
  bool embedded = false;
  std::string file;                                 ///< Of the embedded store.
  std::shared_ptr<const store::SpaceLedger> space;  ///< Null without a quota.
  int64_t quota = 0;
  std::shared_ptr<apiserver::encryption::CurrentKeyring> keys;  ///< Null unless the store itself uses them.
};

struct OpenedStore {
  std::shared_ptr<store::Store> store;
  StoreTraits traits;
};

/// Opens the embedded store at `path` for a server with this quota (0: none) and this --encryption-provider-config.
Result<OpenedStore> open_embedded(const std::string& path, int64_t quota, const std::string& encryption_config,
                                  const std::shared_ptr<Clock>& clock);

/// What lies between an API server and its store: the quota, and below it the encryption. Thread-safe.
class StoreLayers {
 public:
  /// `encryption_config` may be empty.
  static Result<std::unique_ptr<StoreLayers>> create(std::shared_ptr<store::Store> store, StoreTraits traits,
                                                     const std::string& encryption_config,
                                                     std::shared_ptr<Clock> clock);

  /// The store as the API server uses it.
  const std::shared_ptr<store::Store>& top() const { return top_; }
  const apiserver::encryption::Keyring& keys() const;
  /// Adds the layers' checks and metrics. /readyz fails while the store has an object that no key decrypts.
  void add_to(apiserver::ApiServer& api) const;
  /// Fails while a KMS plugin does, or while the store has an object that no key decrypts.
  Status check_keys() const;
  /// Fails while the embedded store cannot commit (write_evidence.h). Called by one thread at a time.
  Status check_writes() const;
  /// Commits a write that changes no object.
  Status try_commit() const;
  /// Rewrites the objects that are not under the first key, drops their old versions, and logs the outcome.
  Status rewrite_encrypted(const std::stop_token& stop) const;
  /// Conflict unless the encryption configuration in `file` has the same resources, and the keys that write now.
  Status check_next_keys(const std::string& file) const;
  Status use_keys(const std::string& file) const;

 private:
  StoreLayers() = default;
  Status drop_old_versions(bool rewritten, const std::stop_token& stop) const;

  StoreTraits traits_;
  std::shared_ptr<Clock> clock_;
  bool encrypts_ = false;
  store::Revision first_revision_ = 0;     ///< Of the embedded store, before this server wrote to it.
  std::shared_ptr<WriteEvidence> writes_;  ///< Null with etcd.
  std::shared_ptr<apiserver::encryption::EncryptedStore> encrypted_;
  std::shared_ptr<store::Store> top_;
};

}  // namespace trireme::controlplane
