#include "controllers/support/replaced_versions.h"

#include "api/version_number.h"
#include "client/informer.h"

namespace trireme::controllers {

void ReplacedVersions::note(const api::metav1::ObjectMeta& written) {
  const std::lock_guard lock(mutex_);
  writes_[client::key_of(written)] = {api::version_number(written.resource_version), clock_.monotonic()};
}

bool ReplacedVersions::contains(const std::string& key, const api::metav1::ObjectMeta* cached) {
  const std::lock_guard lock(mutex_);
  const auto write = writes_.find(key);
  if (write == writes_.end()) return false;
  const bool is_older = cached != nullptr && api::version_number(cached->resource_version) < write->second.version;
  if (is_older && clock_.monotonic() - write->second.at < kPatience) return true;
  writes_.erase(write);
  return false;
}

}  // namespace trireme::controllers
