#pragma once

#include <mutex>
#include <string>
#include <unordered_map>

#include "api/types/metav1.h"
#include "base/clock.h"

namespace trireme::controllers {

/// The versions of objects that a controller has replaced by its own writes. A pass that finds such a version in the
/// cache would only end in a conflict, so it waits for the event of the write. Thread-safe.
class ReplacedVersions {
 public:
  /// How long a pass waits at most, because no event comes after a restore from a backup.
  static constexpr Duration kPatience = std::chrono::seconds(5);

  explicit ReplacedVersions(Clock& clock) : clock_(clock) {}

  /// `written` is the answer to a write.
  void note(const api::metav1::ObjectMeta& written);
  /// Whether `cached`, the cache's object of `key`, is older than a noted write. It must also be called with null for
  /// an object that was deleted.
  bool contains(const std::string& key, const api::metav1::ObjectMeta* cached);

 private:
  struct Write {
    uint64_t version = 0;
    Duration at{};
  };
  Clock& clock_;
  std::mutex mutex_;
  std::unordered_map<std::string, Write> writes_;
};

}  // namespace trireme::controllers
