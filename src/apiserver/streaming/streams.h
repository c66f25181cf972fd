#pragma once

#include <functional>
#include <list>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include "apiserver/authn/authn.h"
#include "base/result.h"

namespace trireme::apiserver {

/// Runs answers that block while they last (logs, exec, proxies), each on a thread of its own. Thread-safe.
class Streams {
 public:
  /// One user may have `per_user` streams, and all users together twice as many. The last tenth of those is kept for
  /// users with few streams.
  explicit Streams(size_t per_user = 250) : per_user_(per_user) {}
  ~Streams() { stop(); }

  /// TooManyRequests when too many run already.
  Status start(const authn::UserInfo& user, std::function<void(std::stop_token)> run);
  /// The same for the server's own work.
  Status start(std::function<void(std::stop_token)> run) { return start({}, std::move(run)); }
  /// Asks all to stop and waits for them; later ones are refused.
  void stop();

 private:
  const size_t per_user_;
  struct Entry {
    std::string user;
    bool done = false;
    std::jthread thread;
  };
  std::mutex mutex_;
  std::list<Entry> running_;
  bool stopped_ = false;
};

}  // namespace trireme::apiserver
