#include "apiserver/encryption/providers.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "api/config_reader.h"
#include "apiserver/watch/caches.h"
#include "base/base64.h"
#include "store/encrypted_marker.h"

namespace trireme::apiserver::encryption {
namespace {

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
  if (!prefixes.empty() || !group.contains('.')) return prefixes;
  return {fmt::format("/registry/{}/{}", group, resource == "*" ? "" : resource + "/")};
}

Key read_kms(api::ConfigReader& settings, const std::shared_ptr<Clock>& clock) {
  std::string version = "v1";
  std::string name;
  std::string endpoint;
  Duration timeout = std::chrono::seconds(3);
  settings.read("apiVersion", version);
  settings.read("name", name);
  settings.read("endpoint", endpoint);
  settings.read("timeout", timeout);
  api::validation::ErrorList& errors = settings.errors();
  if (version != "v2") errors.invalid(settings.at("apiVersion"), version, "must be v2");
  if (name.empty() || name.contains(':')) errors.invalid(settings.at("name"), name, "must be a name without a colon");
  if (!endpoint.starts_with("unix:///")) errors.invalid(settings.at("endpoint"), endpoint, "must be unix:///PATH");
  return {Cipher::kKms, fmt::format("k8s:enc:kms:v2:{}:", name), "", Kms::create(endpoint, timeout, clock)};
}

void read_provider(api::ConfigReader& provider, const std::shared_ptr<Clock>& clock, std::vector<Key>& keys) {
  provider.object("kms", [&](api::ConfigReader& settings) { keys.push_back(read_kms(settings, clock)); });
  if (provider.take("identity") != nullptr) keys.emplace_back();
  const auto read_keys = [&](const std::string& name, Cipher cipher) {
    provider.object(name, [&](api::ConfigReader& settings) {
      const size_t before = keys.size();
      settings.objects("keys", [&](api::ConfigReader& key) {
        std::string label;
        std::string encoded;
        key.read("name", label);
        key.read("secret", encoded);
        const std::string secret = base64_decode(encoded).value_or("");
        if (label.empty()) key.errors().required(key.at("name"));
        const bool aes = cipher != Cipher::kSecretbox;
        if (secret.size() != 32 && !(aes && (secret.size() == 16 || secret.size() == 24))) {
          key.errors().invalid(key.at("secret"), std::string("REDACTED"),
                               fmt::format("must be {}32 bytes in base64", aes ? "16, 24 or " : ""));
        }
        keys.push_back({cipher, fmt::format("k8s:enc:{}:v1:{}:", name, label), secret});
      });
      if (keys.size() == before) settings.errors().required(settings.at("keys"));
    });
  };
  read_keys("aesgcm", Cipher::kAesGcm);
  read_keys("aescbc", Cipher::kAesCbc);
  read_keys("secretbox", Cipher::kSecretbox);
}

bool binds_to_place(const Key& key) { return key.cipher == Cipher::kAesGcm || key.cipher == Cipher::kKms; }

bool begins_like_object(std::string_view plain) {
  return plain.starts_with(std::string_view("k8s\0", 4)) || plain.starts_with("{\"");
}

}  // namespace

bool Key::has_written(std::string_view value) const {
  return cipher == Cipher::kIdentity ? !value.starts_with(store::kEncryptedMarker) : value.starts_with(marker);
}

bool Key::is_current(std::string_view value) const {
  return has_written(value) && (!kms || kms->is_current(value.substr(marker.size())));
}

Result<std::string> Key::encrypt(std::string_view plain, std::string_view place) const {
  if (cipher == Cipher::kIdentity) return std::string(plain);
  TRY_ASSIGN(const std::string sealed, kms ? kms->encrypt(plain, place) : seal(cipher, secret, plain, place));
  return marker + sealed;
}

Result<std::string> Key::decrypt(std::string_view value, std::string_view place) const {
  if (cipher == Cipher::kIdentity) return std::string(value);
  value.remove_prefix(marker.size());
  return kms ? kms->decrypt(value, place) : unseal(cipher, secret, value, place);
}

const Scope* Keyring::scope_of(std::string_view place) const {
  const auto found = std::ranges::find_if(scopes_, [&](const Scope& each) { return place.starts_with(each.prefix); });
  return found == scopes_.end() ? nullptr : &*found;
}

const Key* Keyring::first_key(std::string_view place) const {
  const Scope* scope = scope_of(place);
  return scope == nullptr ? nullptr : &scope->keys.front();
}

Result<std::string> Keyring::encrypt(std::string_view plain, std::string_view place) const {
  return first_key(place)->encrypt(plain, etcd_keys_.to_etcd(place));
}

Result<Keyring::Decrypted> Keyring::decrypt(std::string_view value, std::string_view place) const {
  if (const Scope* scope = scope_of(place)) {
    const std::string in_etcd = etcd_keys_.to_etcd(place);
    for (const Key& key : scope->keys) {
      if (!key.has_written(value)) continue;
      const bool has_prefix = binds_to_place(key) && in_etcd != place;
      auto plain = key.decrypt(value, in_etcd);
      if (plain.status().is(Reason::kServiceUnavailable)) return plain.status();
      const bool bound_to_prefix = has_prefix && plain.ok();
      if (has_prefix && !plain.ok()) plain = key.decrypt(value, place);
      // AES-CBC authenticates nothing: one in 256 values has a valid padding under a wrong key.
      if (!plain.ok() || (key.cipher == Cipher::kAesCbc && !begins_like_object(*plain))) continue;
      return Decrypted{*std::move(plain), &key, bound_to_prefix};
    }
  }
  return Status::not_found(fmt::format("no key decrypts {}", place));
}

bool Keyring::is_current(std::string_view value, std::string_view place) const {
  const Key& first = *first_key(place);
  if (!first.is_current(value)) return false;
  if (first.cipher == Cipher::kIdentity) return true;
  // The marker has a key's name only, which a configuration may give to another secret.
  const auto plain = decrypt(value, place);
  return plain.ok() && plain->key == &first &&
         (plain->bound_to_prefix || !binds_to_place(first) || etcd_keys_.to_etcd(place) == place);
}

void CurrentKeyring::replace(Keyring next) {
  const std::lock_guard closed(turnstile_);
  const std::lock_guard lock(pinned_);
  current_.store(&all_.emplace_back(std::move(next)), std::memory_order_release);
}

std::shared_lock<std::shared_mutex> CurrentKeyring::pin() const {
  const std::lock_guard passing(turnstile_);
  return std::shared_lock(pinned_);
}

Result<std::vector<Scope>> read_scopes(const std::string& file, const std::shared_ptr<Clock>& clock) {
  std::vector<Scope> scopes;
  TRY(api::read_config_file(file, [&](api::ConfigReader& root) {
    root.read_kind({"apiserver.config.k8s.io/v1"}, "EncryptionConfiguration");
    root.objects("resources", [&](api::ConfigReader& entry) {
      std::vector<std::string> names;
      entry.read("resources", names);
      std::vector<Key> keys;
      entry.objects("providers", [&](api::ConfigReader& provider) { read_provider(provider, clock, keys); });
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
