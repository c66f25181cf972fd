#include "controlplane/encryption_rotation.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <vector>

#include "api/value.h"
#include "api/yaml.h"
#include "base/base64.h"
#include "net/digest.h"

namespace trireme::controlplane {
namespace {

using api::Value;

constexpr std::string_view kRotatedName = "rotated-";
constexpr size_t kSecretBytes = 32;

/// An entry of `resources` whose first provider has keys of its own.
struct RotatedEntry {
  Value::Array& providers;
  Value::Array& keys;  ///< Of the first provider; never empty.
};

std::vector<RotatedEntry> rotated_entries(Value& config) {
  std::vector<RotatedEntry> entries;
  Value* resources = config.find("resources");
  if (resources == nullptr || !resources->is_array()) return entries;
  for (Value& entry : resources->as_array()) {
    Value* providers = entry.find("providers");
    if (providers == nullptr || !providers->is_array() || providers->as_array().empty()) continue;
    for (const char* cipher : {"aesgcm", "aescbc", "secretbox"}) {
      Value* settings = providers->as_array().front().find(cipher);
      Value* keys = settings == nullptr ? nullptr : settings->find("keys");
      if (keys == nullptr || !keys->is_array() || keys->as_array().empty()) continue;
      entries.push_back({providers->as_array(), keys->as_array()});
      break;
    }
  }
  return entries;
}

/// N of "rotated-N"; 0 for another name.
int64_t rotation_number(const Value& key) {
  const std::string_view name = key.text_at({"name"});
  int32_t number = 0;
  if (name.starts_with(kRotatedName))
    std::from_chars(name.data() + kRotatedName.size(), name.data() + name.size(), number);
  return number;
}

bool has_keys(const Value& provider) { return provider.find("identity") == nullptr; }

pki::RotationStep step_of(const RotatedEntry& entry) {
  const int64_t first = rotation_number(entry.keys.front());
  if (rotation_number(entry.keys.back()) > first) return pki::RotationStep::kTrusted;
  const bool has_others = entry.keys.size() > 1 || std::ranges::count_if(entry.providers, has_keys) > 1;
  return first > 0 && has_others ? pki::RotationStep::kSigning : pki::RotationStep::kNone;
}

/// Entries differ only after an edit by hand. Then the rotation begins again.
Result<pki::RotationStep> step_of(const std::vector<RotatedEntry>& entries) {
  if (entries.empty()) {
    return Status::bad_request(
        "no entry of the encryption configuration begins with aesgcm, aescbc or secretbox; a KMS rotates its own key");
  }
  const pki::RotationStep step = step_of(entries.front());
  const bool agree = std::ranges::all_of(entries, [&](const RotatedEntry& each) { return step_of(each) == step; });
  return agree ? step : pki::RotationStep::kNone;
}

Status add_key(const std::vector<RotatedEntry>& entries) {
  int64_t highest = 0;
  for (const RotatedEntry& entry : entries) {
    for (const Value& key : entry.keys) highest = std::max(highest, rotation_number(key));
  }
  for (const RotatedEntry& entry : entries) {
    TRY_ASSIGN(const std::string secret, net::random_bytes(kSecretBytes));
    entry.keys.emplace_back(
        Value::Map{{"name", fmt::format("{}{}", kRotatedName, highest + 1)}, {"secret", base64_encode(secret)}});
  }
  return {};
}

void collect_keys(const Value& value, std::set<std::string>& found) {
  if (value.is_array()) {
    for (const Value& each : value.as_array()) collect_keys(each, found);
  }
  if (!value.is_object()) return;
  for (const auto& [name, member] : value.as_object()) {
    if (name == "secret" || name == "endpoint") found.emplace(member.string_or_empty());
    collect_keys(member, found);
  }
}

}  // namespace

Result<pki::RotationStep> encryption_step(std::string_view config) {
  TRY_ASSIGN(Value value, api::parse_yaml(config));
  return step_of(rotated_entries(value));
}

Result<std::string> after_encryption_step(std::string_view config) {
  TRY_ASSIGN(Value value, api::parse_yaml(config));
  const std::vector<RotatedEntry> entries = rotated_entries(value);
  TRY_ASSIGN(const pki::RotationStep step, step_of(entries));
  if (step == pki::RotationStep::kNone) TRY(add_key(entries));
  for (const RotatedEntry& entry : entries) {
    if (step == pki::RotationStep::kTrusted) std::rotate(entry.keys.begin(), entry.keys.end() - 1, entry.keys.end());
    if (step != pki::RotationStep::kSigning) continue;
    entry.keys.resize(1);
    entry.providers.erase(std::remove_if(entry.providers.begin() + 1, entry.providers.end(), has_keys),
                          entry.providers.end());
  }
  return api::to_yaml(value);
}

bool drops_encryption_keys(std::string_view present, std::string_view next) {
  std::set<std::string> before;
  std::set<std::string> after;
  collect_keys(api::parse_yaml(present).value_or({}), before);
  collect_keys(api::parse_yaml(next).value_or({}), after);
  return !std::ranges::includes(after, before);
}

}  // namespace trireme::controlplane
