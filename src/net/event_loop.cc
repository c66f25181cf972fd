#include "net/event_loop.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <unordered_map>
#include <utility>

#include "base/watched_loop.h"

namespace trireme::net {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

class AsioLoop final : public EventLoop {
 public:
  explicit AsioLoop(std::shared_ptr<Clock> clock) : clock_(std::move(clock)) {
    // Asio opens its own descriptors for the first timer or socket, and throws if it cannot.
    const asio::steady_timer first(context_);
  }
  ~AsioLoop() override {
    for (const auto& [fd, watch] : watches_) watch->socket.release();
  }

  bool watch(int fd, Interest interest, std::function<void()> ready) override {
    forget(fd);
    const auto watch = std::make_shared<Watch>(Watch{Socket(context_), std::move(ready)});
    error_code error;
    if (watch->socket.assign(fd, error)) return false;
    watches_[fd] = watch;
    change(fd, interest);
    return true;
  }

  void change(int fd, Interest interest) override {
    const auto found = watches_.find(fd);
    if (found == watches_.end()) return;
    found->second->wanted = interest;
    wait(found->second, &Interest::read);
    wait(found->second, &Interest::write);
  }

  void forget(int fd) override {
    if (const auto entry = watches_.extract(fd)) entry.mapped()->socket.release();
  }

  TimerId after(Duration delay, std::function<void()> callback) override {
    const TimerId id = ++last_timer_;
    asio::steady_timer& timer = timers_.try_emplace(id, context_, delay).first->second;
    timer.async_wait([this, id, callback = std::move(callback)](const error_code&) {
      if (timers_.erase(id) > 0) callback();
    });
    return id;
  }

  void cancel(TimerId id) override { timers_.erase(id); }
  void post(std::function<void()> task) override { asio::post(context_, std::move(task)); }
  Duration now() const override { return clock_->monotonic(); }

  void run() override {
    const WatchedLoop watched([this](std::function<void()> answer) { post(std::move(answer)); });
    const auto keeps_running = asio::make_work_guard(context_);
    context_.run();
  }

  void stop() override { context_.stop(); }

 private:
  using Socket = asio::posix::stream_descriptor;
  struct Watch {
    Socket socket;  ///< The caller owns the descriptor, so it is released, never closed.
    std::function<void()> ready;
    Interest wanted;
    Interest awaited;
  };

  static void wait(const std::shared_ptr<Watch>& watch, bool Interest::*direction) {
    if (!watch->socket.is_open() || !(watch->wanted.*direction) || std::exchange(watch->awaited.*direction, true))
      return;
    const auto type = direction == &Interest::read ? Socket::wait_read : Socket::wait_write;
    watch->socket.async_wait(type, [watch, direction](const error_code&) {
      watch->awaited.*direction = false;
      if (watch->socket.is_open() && watch->wanted.*direction) watch->ready();
      wait(watch, direction);
    });
  }

  const std::shared_ptr<Clock> clock_;
  asio::io_context context_{1};
  std::unordered_map<int, std::shared_ptr<Watch>> watches_;
  std::unordered_map<TimerId, asio::steady_timer> timers_;
  TimerId last_timer_ = 0;
};

}  // namespace

Result<std::unique_ptr<EventLoop>> EventLoop::create(std::shared_ptr<Clock> clock) {
  try {
    return std::unique_ptr<EventLoop>(std::make_unique<AsioLoop>(std::move(clock)));
  } catch (const boost::system::system_error& error) {
    return Status::internal(error.what());
  }
}

}  // namespace trireme::net
