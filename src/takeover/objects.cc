#include "takeover/objects.h"

#include <fmt/format.h>

#include "api/codec.h"
#include "api/object.h"
#include "api/scheme.h"
#include "apiserver/encryption/providers.h"
#include "backup/stored_object.h"
#include "store/encrypted_marker.h"

namespace trireme::takeover {

std::string StoredObject::title() const {
  const std::string_view ns = value.text_at({"metadata", "namespace"});
  return fmt::format("{} {}{}{}", value.text_at({"kind"}), ns, ns.empty() ? "" : "/", name());
}

Result<Objects> Objects::open(StoredState state, const std::string& encryption_config) {
  std::vector<apiserver::encryption::Scope> scopes;
  if (!encryption_config.empty()) {
    TRY_ASSIGN(scopes, apiserver::encryption::read_scopes(encryption_config, real_clock()));
  }
  std::erase_if(state.entries, [](const auto& entry) {
    return !entry.first.starts_with("/registry/") || entry.first == "/registry/health";
  });
  if (!state.entries.contains("/registry/namespaces/kube-system"))
    return Status::bad_request("the store holds no cluster: it has no namespace kube-system");
  return Objects(std::move(state), std::make_shared<const apiserver::encryption::Keyring>(std::move(scopes)));
}

Result<SharedBytes> Objects::bytes_of(const store::SnapshotEntry& entry) const {
  if (!entry.value->starts_with(store::kEncryptedMarker)) return entry.value;
  TRY_ASSIGN(auto plain, keys_->decrypt(*entry.value, entry.key));
  return std::make_shared<const std::string>(std::move(plain.value));
}

StoredObject Objects::get(std::string_view key) const {
  const auto entry = state_.entries.find(key);
  const SharedBytes bytes = entry == state_.entries.end() ? nullptr : bytes_of(entry->second).value_or(nullptr);
  return {std::string(key), bytes ? backup::stored_object(*bytes).value_or({}) : api::Value()};
}

std::vector<StoredObject> Objects::find(std::string_view prefix, std::string_view text) const {
  std::vector<StoredObject> found;
  for (auto each = state_.entries.lower_bound(prefix); each != state_.entries.end() && each->first.starts_with(prefix);
       ++each) {
    const SharedBytes bytes = bytes_of(each->second).value_or(nullptr);
    if (!bytes || !bytes->contains(text)) continue;
    if (auto value = backup::stored_object(*bytes); value.ok() && value->is_object())
      found.push_back({each->first, std::move(*value)});
  }
  return found;
}

Status Objects::put(const StoredObject& object) {
  TRY_ASSIGN(const SharedBytes before, bytes_of(state_.entries.at(object.key)));
  std::string bytes;
  if (before->starts_with('{')) {
    bytes = api::to_json(object.value);
  } else {
    TRY_ASSIGN(const api::UnwrappedProto envelope, api::unwrap_proto(*before));
    const api::TypeInfo& type = *api::find_type(envelope.api_version, envelope.kind);
    TRY_ASSIGN(const api::Object typed, api::from_value(type, object.value));
    api::append_proto(type, typed.data(), bytes);
    bytes = api::wrap_proto(envelope.api_version, envelope.kind, bytes);
  }
  converted_.insert(object.key);
  return put_bytes(object.key, std::move(bytes));
}

Status Objects::put_bytes(const std::string& key, std::string bytes) {
  if (keys_->first_key(key) != nullptr) {
    TRY_ASSIGN(bytes, keys_->encrypt(bytes, key));
  }
  state_.entries.at(key).value = std::make_shared<const std::string>(std::move(bytes));
  return {};
}

}  // namespace trireme::takeover
