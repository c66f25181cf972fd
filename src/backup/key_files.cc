#include "backup/key_files.h"

#include <algorithm>

#include "api/value.h"
#include "api/yaml.h"
#include "config/last_start.h"
#include "linux/file.h"

namespace trireme::backup {
namespace {

constexpr std::string_view kConfigKind = "EncryptionConfiguration";
constexpr size_t kShortestSecret = 22;      ///< 16 bytes in base64.
constexpr size_t kLargestConfig = 1 << 20;  ///< A flag may name a disk image.

void collect_secrets(const api::Value& value, std::vector<std::string>& secrets) {
  if (value.is_array()) {
    for (const api::Value& each : value.as_array()) collect_secrets(each, secrets);
  }
  if (!value.is_object()) return;
  for (const auto& [name, member] : value.as_object()) {
    if (name == "secret" && member.string_or_empty().size() >= kShortestSecret) secrets.push_back(member.as_string());
    collect_secrets(member, secrets);
  }
}

}  // namespace

bool is_encryption_config(std::string_view text) {
  for (size_t at = text.find(kConfigKind); at != text.npos; at = text.find(kConfigKind, at + 1)) {
    const std::string_view before = text.substr(0, at);
    if (before.substr(0, before.find_last_not_of(" \t\r\n\"':") + 1).ends_with("kind")) return true;
  }
  return false;
}

KeyFiles::KeyFiles(const config::LastStart& start) : config_(start.encryption_config) {
  std::vector<std::string> files = start.files;
  if (!config_.empty()) files.push_back(config_);
  for (const std::string& file : files) {
    const std::string text = linux::read_file(file, kLargestConfig).value_or("");
    if (file != config_ && !is_encryption_config(text)) continue;
    if (config_.empty()) config_ = file;
    collect_secrets(api::parse_yaml(text).value_or({}), secrets_);
  }
}

bool KeyFiles::holds_key(std::string_view text) const {
  return is_encryption_config(text) ||
         std::ranges::any_of(secrets_, [&](const std::string& secret) { return text.find(secret) != text.npos; });
}

}  // namespace trireme::backup
