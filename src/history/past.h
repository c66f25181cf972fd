#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "history/object_versions.h"
#include "store/sqlite_past.h"

namespace trireme::apiserver::encryption {
class Keyring;
}

namespace trireme::history {

/// The old versions in an embedded store (store/sqlite_past.h), decrypted. Versions that no key decrypts are left out.
class Past {
 public:
  /// Called for each encrypted version. Null: there are no keys.
  using Keys = std::function<Result<const apiserver::encryption::Keyring*>()>;

  Past(std::string database_file, Keys keys) : file_(std::move(database_file)), keys_(std::move(keys)) {}

  /// As store::past_versions. BadRequest when there are versions, but none can be decrypted.
  Result<std::vector<store::PastVersion>> versions(std::string_view key, int64_t limit) const;
  /// As store::deleted_keys, of all objects. Returns the keys of those that could not be decrypted.
  Result<std::vector<std::string>> deletions(const std::function<void(const store::PastVersion&)>& visit) const;
  /// The changes that the writes of `range` made, newest first, until `visit` returns false.
  Status changes(const store::WriteRange& range, const std::function<bool(ObjectChange)>& visit) const;

 private:
  /// False when no key decrypts the version.
  Result<bool> decrypt(store::PastVersion& version) const;

  std::string file_;
  Keys keys_;
};

}  // namespace trireme::history
