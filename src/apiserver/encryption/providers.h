#pragma once

#include <string>
#include <vector>

#include "apiserver/encryption/ciphers.h"
#include "apiserver/encryption/kms.h"
#include "base/result.h"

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

/// The file --encryption-provider-config. The first scope that has a value decides.
Result<std::vector<Scope>> read_scopes(const std::string& file, const std::shared_ptr<Clock>& clock);

}  // namespace trireme::apiserver::encryption
