#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::net {

/// The SHA-256 of `data` as 64 lower-case hexadecimal digits.
std::string sha256_hex(std::string_view data);

/// The same for data that arrives in pieces.
class Sha256 {
 public:
  Sha256();
  void add(std::string_view data);
  /// Call it once, after the last piece.
  std::string hex();

 private:
  std::shared_ptr<void> context_;
};

/// Checks what `openssl dgst -sha256 -sign` makes with an RSA or ECDSA key, or `openssl pkeyutl -sign -rawin` with an
/// Ed25519 key. BadRequest if `public_key_pem` is no key, and Forbidden if the signature does not fit.
Status verify_signature(std::string_view message, std::string_view signature, std::string_view public_key_pem);

/// For secrets.
Result<std::string> random_bytes(size_t count);

}  // namespace trireme::net
