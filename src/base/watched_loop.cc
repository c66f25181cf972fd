#include "base/watched_loop.h"

#include <mutex>
#include <set>
#include <utility>

namespace trireme {
namespace {

struct WatchedLoops {
  std::mutex mutex;
  std::set<WatchedLoop*> all;
};

/// The set is never destroyed, because the watchdog runs while the process exits.
WatchedLoops& watched_loops() {
  static auto* const loops = new WatchedLoops;
  return *loops;
}

}  // namespace

WatchedLoop::WatchedLoop(Post post) : post_(std::move(post)) {
  const std::lock_guard lock(watched_loops().mutex);
  watched_loops().all.insert(this);
}

WatchedLoop::~WatchedLoop() {
  const std::lock_guard lock(watched_loops().mutex);
  watched_loops().all.erase(this);
}

bool WatchedLoop::ping_all() {
  const std::lock_guard lock(watched_loops().mutex);
  bool all_answered = true;
  for (const WatchedLoop* loop : watched_loops().all) {
    if (loop->has_answered_->exchange(false)) {
      loop->post_([has_answered = loop->has_answered_] { *has_answered = true; });
    } else {
      all_answered = false;
    }
  }
  return all_answered;
}

}  // namespace trireme
