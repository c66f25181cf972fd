#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "base/clock.h"
#include "base/result.h"

namespace trireme::net {

/// Asio's event loop for one thread, for modules that make their own system calls on sockets. Everything but `post` and
/// `stop` belongs to the thread that runs it, or to its creator until it runs.
class EventLoop {
 public:
  /// `clock` is for `now`; timers use the machine's time.
  static Result<std::unique_ptr<EventLoop>> create(std::shared_ptr<Clock> clock);
  virtual ~EventLoop() = default;

  struct Interest {
    bool read = false;
    bool write = false;
  };
  /// Calls `ready` again and again while `fd` is ready for `interest` or has an error, and rarely when it is not.
  /// Returns false when the kernel refused.
  virtual bool watch(int fd, Interest interest, std::function<void()> ready) = 0;
  virtual void change(int fd, Interest interest) = 0;
  /// Call it before the descriptor is closed.
  virtual void forget(int fd) = 0;

  using TimerId = uint64_t;  ///< Never 0.
  virtual TimerId after(Duration delay, std::function<void()> callback) = 0;
  virtual void cancel(TimerId id) = 0;

  /// Runs `task` on the loop's thread, soon.
  virtual void post(std::function<void()> task) = 0;
  virtual Duration now() const = 0;

  /// Returns when `stop` has been called.
  virtual void run() = 0;
  virtual void stop() = 0;
};

}  // namespace trireme::net
