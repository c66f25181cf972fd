#include "apiserver/encryption/ciphers.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <sodium.h>

#include <memory>

namespace trireme::apiserver::encryption {
namespace {

constexpr size_t kGcmNonceBytes = 12;
constexpr size_t kGcmTagBytes = 16;
constexpr size_t kAesBlockBytes = 16;

unsigned char* raw(std::string_view text) { return reinterpret_cast<unsigned char*>(const_cast<char*>(text.data())); }

/// `tag`: GCM's, filled when encrypting and checked when decrypting; empty for CBC.
Result<std::string> run_cipher(Cipher mode, std::string_view secret, bool encrypting, std::string_view iv,
                               std::string_view input, std::string_view place, std::string& tag) {
  const bool gcm = mode == Cipher::kAesGcm;
  const EVP_CIPHER* cipher =
      EVP_get_cipherbyname(fmt::format("aes-{}-{}", secret.size() * 8, gcm ? "gcm" : "cbc").c_str());
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* context = owner.get();
  std::string output(input.size() + kAesBlockBytes, '\0');
  int size = 0;
  int rest = 0;
  const bool done =
      EVP_CipherInit_ex(context, cipher, nullptr, raw(secret), raw(iv), encrypting ? 1 : 0) == 1 &&
      (!gcm || EVP_CipherUpdate(context, nullptr, &size, raw(place), static_cast<int>(place.size())) == 1) &&
      EVP_CipherUpdate(context, raw(output), &size, raw(input), static_cast<int>(input.size())) == 1 &&
      (!gcm || encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kGcmTagBytes, tag.data()) == 1) &&
      EVP_CipherFinal_ex(context, raw(output) + size, &rest) == 1 &&
      (!gcm || !encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, kGcmTagBytes, tag.data()) == 1);
  if (!done) return Status::internal(fmt::format("cannot {} {}", encrypting ? "encrypt" : "decrypt", place));
  output.resize(static_cast<size_t>(size) + static_cast<size_t>(rest));
  return output;
}

size_t nonce_bytes(Cipher cipher) {
  return cipher == Cipher::kSecretbox ? crypto_secretbox_NONCEBYTES
         : cipher == Cipher::kAesGcm  ? kGcmNonceBytes
                                      : kAesBlockBytes;
}

Result<std::string> run_secretbox(std::string_view secret, bool encrypting, std::string_view nonce,
                                  std::string_view input, std::string_view place) {
  std::string output(encrypting ? input.size() + crypto_secretbox_MACBYTES : input.size() - crypto_secretbox_MACBYTES,
                     '\0');
  const auto run = encrypting ? crypto_secretbox_easy : crypto_secretbox_open_easy;
  if (sodium_init() >= 0 && run(raw(output), raw(input), input.size(), raw(nonce), raw(secret)) == 0) return output;
  return Status::internal(fmt::format("cannot {} {}", encrypting ? "encrypt" : "decrypt", place));
}

}  // namespace

Result<std::string> random_bytes(size_t count) {
  std::string bytes(count, '\0');
  if (RAND_bytes(raw(bytes), static_cast<int>(count)) != 1) return Status::internal("cannot get random bytes");
  return bytes;
}

Result<std::string> seal(Cipher cipher, std::string_view secret, std::string_view plain, std::string_view place) {
  TRY_ASSIGN(const std::string nonce, random_bytes(nonce_bytes(cipher)));
  std::string tag(cipher == Cipher::kAesGcm ? kGcmTagBytes : 0, '\0');
  TRY_ASSIGN(const std::string encrypted, cipher == Cipher::kSecretbox
                                              ? run_secretbox(secret, true, nonce, plain, place)
                                              : run_cipher(cipher, secret, true, nonce, plain, place, tag));
  return nonce + encrypted + tag;
}

Result<std::string> unseal(Cipher cipher, std::string_view secret, std::string_view sealed, std::string_view place) {
  const std::string_view nonce = sealed.substr(0, nonce_bytes(cipher));
  sealed.remove_prefix(nonce.size());
  // A tag, a block of padding and a MAC have the same size.
  if (sealed.size() < kGcmTagBytes) return Status::internal(fmt::format("the value of {} is cut off", place));
  if (cipher == Cipher::kSecretbox) return run_secretbox(secret, false, nonce, sealed, place);
  std::string tag(sealed.substr(sealed.size() - (cipher == Cipher::kAesGcm ? kGcmTagBytes : 0)));
  return run_cipher(cipher, secret, false, nonce, sealed.substr(0, sealed.size() - tag.size()), place, tag);
}

Result<std::string> derive_key(std::string_view seed, std::string_view info) {
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> owner(EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr),
                                                                          EVP_PKEY_CTX_free);
  EVP_PKEY_CTX* context = owner.get();
  std::string key(32, '\0');
  size_t size = key.size();
  const bool done = EVP_PKEY_derive_init(context) == 1 &&
                    EVP_PKEY_CTX_set_hkdf_mode(context, EVP_KDF_HKDF_MODE_EXPAND_ONLY) == 1 &&
                    EVP_PKEY_CTX_set_hkdf_md(context, EVP_sha256()) == 1 &&
                    EVP_PKEY_CTX_set1_hkdf_key(context, raw(seed), static_cast<int>(seed.size())) == 1 &&
                    EVP_PKEY_CTX_add1_hkdf_info(context, raw(info), static_cast<int>(info.size())) == 1 &&
                    EVP_PKEY_derive(context, raw(key), &size) == 1;
  if (!done) return Status::internal("cannot derive a key");
  return key;
}

}  // namespace trireme::apiserver::encryption
