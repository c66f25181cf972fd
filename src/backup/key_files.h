#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/last_start.h"

namespace trireme::backup {

/// Whether `text` declares the kind EncryptionConfiguration, also where an edit has left it no valid YAML.
bool is_encryption_config(std::string_view text);

/// Recognises the files that would give a backup's reader the keys of its encrypted objects.
class KeyFiles {
 public:
  /// Reads the encryption configurations that `start` names.
  explicit KeyFiles(const config::LastStart& start);

  /// The path of the one that the control plane used; empty without encryption.
  const std::string& config() const { return config_; }
  /// True for any encryption configuration, and for any other text with one of the secrets.
  bool holds_key(std::string_view text) const;

 private:
  std::string config_;
  std::vector<std::string> secrets_;  ///< In base64, as configurations have them.
};

}  // namespace trireme::backup
