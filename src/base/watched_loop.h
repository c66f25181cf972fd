#pragma once

#include <atomic>
#include <functional>
#include <memory>

namespace trireme {

/// Makes an event loop known to the process's watchdog while this object exists. Without a watchdog the loop is never
/// woken. Thread-safe.
class WatchedLoop {
 public:
  /// Has the loop call its argument soon, and does not wait for that.
  using Post = std::function<void(std::function<void()>)>;

  explicit WatchedLoop(Post post);
  ~WatchedLoop();
  WatchedLoop(const WatchedLoop&) = delete;
  WatchedLoop& operator=(const WatchedLoop&) = delete;

  /// Returns whether every loop has answered its last ping, and pings those again that have.
  static bool ping_all();

 private:
  const Post post_;
  const std::shared_ptr<std::atomic<bool>> has_answered_ = std::make_shared<std::atomic<bool>>(true);
};

}  // namespace trireme
