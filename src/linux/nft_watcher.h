#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string_view>
#include <thread>
#include <vector>

#include "base/result.h"
#include "linux/nft.h"

namespace trireme::linux::nft {

/// A thread that reports the changes that other programs make to nftables. Destruction waits for the callback.
class Watcher {
 public:
  /// Gets all events since its last call, at least one. Runs on the watcher's thread.
  using Callback = std::function<void(const std::vector<Monitor::Event>& events, const std::stop_token& stop)>;

  /// kOverrun: the first call comes at once and reports dropped events, for a user that has not checked its rules yet.
  enum class First : uint8_t { kChange, kOverrun };

  /// Changes made through the socket of `own_port_id` are not reported. `thread_name` is a literal.
  static Result<std::unique_ptr<Watcher>> start(const char* thread_name, uint32_t own_port_id, Callback callback,
                                                First first = First::kChange);

 private:
  std::jthread thread_;
};

/// Whether something of a table with this name was deleted, or may have been because the kernel dropped events.
bool has_deletion(const std::vector<Monitor::Event>& events, std::string_view table_name);

}  // namespace trireme::linux::nft
