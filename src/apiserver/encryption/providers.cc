#include "apiserver/encryption/providers.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>

#include "api/config_reader.h"
#include "apiserver/watch/caches.h"
#include "base/base64.h"

namespace trireme::apiserver::encryption {
namespace {

constexpr size_t kGcmNonceBytes = 12;
constexpr size_t kGcmTagBytes = 16;
constexpr size_t kAesBlockBytes = 16;

unsigned char* raw(std::string_view text) { return reinterpret_cast<unsigned char*>(const_cast<char*>(text.data())); }

/// `tag`: GCM's, filled when encrypting and checked when decrypting; empty for CBC.
Result<std::string> run_cipher(const Key& key, bool encrypting, std::string_view iv, std::string_view input,
                               std::string_view place, std::string& tag) {
  const bool gcm = key.cipher == Key::Cipher::kAesGcm;
  const EVP_CIPHER* cipher =
      EVP_get_cipherbyname(fmt::format("aes-{}-{}", key.secret.size() * 8, gcm ? "gcm" : "cbc").c_str());
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* context = owner.get();
  std::string output(input.size() + kAesBlockBytes, '\0');
  int size = 0;
  int rest = 0;
  const bool done =
      EVP_CipherInit_ex(context, cipher, nullptr, raw(key.secret), raw(iv), encrypting ? 1 : 0) == 1 &&
      (!gcm || EVP_CipherUpdate(context, nullptr, &size, raw(place), static_cast<int>(place.size())) == 1) &&
      EVP_CipherUpdate(context, raw(output), &size, raw(input), static_cast<int>(input.size())) == 1 &&
      (!gcm || encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kGcmTagBytes, tag.data()) == 1) &&
      EVP_CipherFinal_ex(context, raw(output) + size, &rest) == 1 &&
      (!gcm || !encrypting || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, kGcmTagBytes, tag.data()) == 1);
  if (!done) return Status::internal(fmt::format("cannot {} {}", encrypting ? "encrypt" : "decrypt", place));
  output.resize(static_cast<size_t>(size) + static_cast<size_t>(rest));
  return output;
}

/// Of "secrets", "deployments.apps", "widgets.example.com", "*.apps", "*." or "*.*".
std::vector<std::string> prefixes_of(const std::string& name) {
  if (name == "*.*") return {"/registry/"};
  const size_t dot = name.find('.');
  const std::string resource = name.substr(0, dot);
  const std::string group = dot == std::string::npos ? "" : name.substr(dot + 1);
  std::vector<std::string> prefixes;
  for (const api::ResourceInfo& each : api::resources()) {
    if (each.group == group && (resource == "*" || resource == each.resource))
      prefixes.push_back(key_prefix("/registry", each));
  }
  if (!prefixes.empty() || group.find('.') == std::string::npos) return prefixes;
  return {fmt::format("/registry/{}/{}", group, resource == "*" ? "" : resource + "/")};
}

void read_provider(api::ConfigReader& provider, std::vector<Key>& keys) {
  if (provider.take("identity") != nullptr) keys.emplace_back();
  for (const char* name : {"secretbox", "kms"}) {
    if (provider.take(name) != nullptr)
      provider.errors().forbidden(provider.at(name), "is not supported: use aesgcm or aescbc");
  }
  const auto read_keys = [&](const std::string& name, Key::Cipher cipher) {
    provider.object(name, [&](api::ConfigReader& settings) {
      const size_t before = keys.size();
      settings.objects("keys", [&](api::ConfigReader& key) {
        std::string label;
        std::string encoded;
        key.read("name", label);
        key.read("secret", encoded);
        const std::string secret = base64_decode(encoded).value_or("");
        if (label.empty()) key.errors().required(key.at("name"));
        if (secret.size() != 16 && secret.size() != 24 && secret.size() != 32) {
          key.errors().invalid(key.at("secret"), std::string("REDACTED"), "must be 16, 24 or 32 bytes in base64");
        }
        keys.push_back({cipher, fmt::format("k8s:enc:{}:v1:{}:", name, label), secret});
      });
      if (keys.size() == before) settings.errors().required(settings.at("keys"));
    });
  };
  read_keys("aesgcm", Key::Cipher::kAesGcm);
  read_keys("aescbc", Key::Cipher::kAesCbc);
}

}  // namespace

bool Key::has_written(std::string_view value) const {
  return cipher == Cipher::kIdentity ? !value.starts_with(kEncryptedMarker) : value.starts_with(marker);
}

Result<std::string> Key::encrypt(std::string_view plain, std::string_view place) const {
  if (cipher == Cipher::kIdentity) return std::string(plain);
  const bool gcm = cipher == Cipher::kAesGcm;
  std::string iv(gcm ? kGcmNonceBytes : kAesBlockBytes, '\0');
  if (RAND_bytes(raw(iv), static_cast<int>(iv.size())) != 1) return Status::internal("cannot get random bytes");
  std::string tag(gcm ? kGcmTagBytes : 0, '\0');
  TRY_ASSIGN(const std::string encrypted, run_cipher(*this, true, iv, plain, place, tag));
  return marker + iv + encrypted + tag;
}

Result<std::string> Key::decrypt(std::string_view value, std::string_view place) const {
  if (cipher == Cipher::kIdentity) return std::string(value);
  value.remove_prefix(marker.size());
  const bool gcm = cipher == Cipher::kAesGcm;
  const size_t iv = gcm ? kGcmNonceBytes : kAesBlockBytes;
  if (value.size() < iv + kGcmTagBytes) return Status::internal(fmt::format("the value of {} is cut off", place));
  std::string tag(value.substr(value.size() - (gcm ? kGcmTagBytes : 0)));
  return run_cipher(*this, false, value.substr(0, iv), value.substr(iv, value.size() - iv - tag.size()), place, tag);
}

Result<std::vector<Scope>> read_scopes(const std::string& file) {
  std::vector<Scope> scopes;
  TRY(api::read_config_file(file, [&](api::ConfigReader& root) {
    root.read_kind({"apiserver.config.k8s.io/v1"}, "EncryptionConfiguration");
    root.objects("resources", [&](api::ConfigReader& entry) {
      std::vector<std::string> names;
      entry.read("resources", names);
      std::vector<Key> keys;
      entry.objects("providers", [&](api::ConfigReader& provider) { read_provider(provider, keys); });
      if (keys.empty()) entry.errors().required(entry.at("providers"));
      for (const std::string& name : names) {
        const auto prefixes = prefixes_of(name);
        if (prefixes.empty()) entry.errors().invalid(entry.at("resources"), name, "is no resource of this server");
        for (const std::string& prefix : prefixes) scopes.push_back({prefix, keys});
      }
    });
    if (scopes.empty()) root.errors().required(root.at("resources"));
  }));
  return scopes;
}

}  // namespace trireme::apiserver::encryption
