#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::apiserver::encryption {

enum class Cipher : uint8_t { kIdentity, kAesGcm, kAesCbc, kSecretbox, kKms };

Result<std::string> random_bytes(size_t count);

/// A random nonce, then the ciphertext, by AES-GCM, AES-CBC or secretbox. `place` is the value's key in the store,
/// which AES-GCM authenticates.
Result<std::string> seal(Cipher cipher, std::string_view secret, std::string_view plain, std::string_view place);
Result<std::string> unseal(Cipher cipher, std::string_view secret, std::string_view sealed, std::string_view place);

/// A key of 32 bytes, by HKDF-Expand with SHA-256.
Result<std::string> derive_key(std::string_view seed, std::string_view info);

}  // namespace trireme::apiserver::encryption
