#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>

#include "store/forwarding_store.h"

namespace trireme::controlplane {

/// A key that no API serves and no configuration encrypts.
inline constexpr std::string_view kProbeKey = "/trireme/write-probe";

/// Writes and deletes `key`. No admission rule can refuse that.
Status try_commit(store::Store& store, std::string_view key);

/// A store that notes how its writes end, so that a failing disk shows without any write of its own. Thread-safe, but
/// `check` is called by one thread at a time.
class WriteEvidence final : public store::ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;

  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override;
  Result<store::Revision> remove(std::string_view key, store::Revision expected) override;

  /// Calls `try_commit` if the last write has failed, or if the writes of before the last check have not
  /// ended. A full disk is no failure here, because the part "disk" reports it.
  Status check();

 private:
  Result<store::Revision> note_end(Result<store::Revision> outcome);

  std::atomic<uint64_t> begun_ = 0;
  std::atomic<uint64_t> ended_ = 0;
  std::atomic<bool> has_failed_ = false;
  uint64_t begun_at_check_ = 0;
};

}  // namespace trireme::controlplane
