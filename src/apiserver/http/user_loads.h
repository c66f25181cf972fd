#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>

#include "apiserver/http/context.h"
#include "base/status.h"

namespace trireme::apiserver {

/// What the requests of one user hold.
struct UserLoad {
  explicit UserLoad(size_t max_unsent) : max_unsent_bytes(max_unsent) {}
  /// Whether the user's clients have too much left to read.
  bool is_behind() const { return unsent_bytes > max_unsent_bytes; }

  const size_t max_unsent_bytes;
  std::atomic<size_t> unsent_bytes = 0;
  /// Of the small answers that began while the user was behind. They may take a quarter more.
  std::atomic<size_t> unsent_reserve_bytes = 0;
  std::atomic<size_t> watches = 0;
  /// Held while a list is copied into an answer, which counts as unsent only when it is complete.
  std::mutex copying;
};

/// Fails with TooManyRequests while the user is behind. Otherwise the answer counts towards `unsent_bytes`.
Status admit_large_answer(RequestContext& context);

/// Bounds what one user's requests keep in memory after they were executed: open watches, and answers that the client
/// does not read. A user who is behind still gets small answers, because one slow replica of an operator must
/// not cost the leader its lease. Thread-safe.
class UserLoads {
 public:
  UserLoads(size_t max_watches, size_t max_unsent_bytes)
      : max_watches_(max_watches), max_unsent_bytes_(max_unsent_bytes) {}

  /// Fails with TooManyRequests for a user at a limit. Otherwise counts the request's answer, and its watch for as long
  /// as RequestContext::watch_slot lives.
  Status admit(RequestContext& context);

 private:
  std::shared_ptr<UserLoad> load_of(const std::string& user);

  const size_t max_watches_;
  const size_t max_unsent_bytes_;
  std::mutex mutex_;
  std::unordered_map<std::string, std::shared_ptr<UserLoad>> loads_;
  size_t sweep_at_ = 0;  ///< The number of users at which those without requests are forgotten.
};

}  // namespace trireme::apiserver
