#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace trireme::apiserver::encryption {

/// Envelope encryption with a KMS v2 plugin. The plugin encrypts one seed for each of its keys, and each value has a
/// key that is derived from the seed. Failures of the plugin are ServiceUnavailable. Thread-safe.
class Kms {
 public:
  /// `endpoint` is "unix:///PATH". Connects at the first use.
  static std::shared_ptr<Kms> create(const std::string& endpoint, Duration timeout, std::shared_ptr<Clock> clock);
  virtual ~Kms() = default;

  /// Asks the plugin for its current key, unless it was asked within the last minute.
  virtual Status check() = 0;
  virtual Result<std::string> encrypt(std::string_view plain, std::string_view place) = 0;
  virtual Result<std::string> decrypt(std::string_view envelope, std::string_view place) = 0;
  /// Whether the plugin's current key protects `envelope`.
  virtual bool is_current(std::string_view envelope) = 0;
};

}  // namespace trireme::apiserver::encryption
