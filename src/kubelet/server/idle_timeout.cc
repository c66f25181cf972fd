#include "kubelet/server/idle_timeout.h"

#include <atomic>
#include <mutex>
#include <utility>

#include "net/forwarding_exchange.h"

namespace trireme::kubelet {
namespace {

class IdleLimitedExchange final : public net::ForwardingExchange {
 public:
  IdleLimitedExchange(std::shared_ptr<net::Exchange> inner, std::shared_ptr<Clock> clock, Duration timeout)
      : ForwardingExchange(std::move(inner)), clock_(std::move(clock)), timeout_(timeout) {
    const std::lock_guard lock(mutex_);
    timer_ = clock_->call_after(timeout_, [this] { check(); });
  }
  ~IdleLimitedExchange() override {
    std::unique_ptr<Clock::Timer> timer;  // Destroyed after the unlock, because that waits for a running `check`.
    const std::lock_guard lock(mutex_);
    timer = std::move(timer_);
  }

  size_t write(SharedBytes bytes) override {
    *last_traffic_ = clock_->monotonic();
    return wrapped()->write(std::move(bytes));
  }
  bool upgrade(net::Headers headers, Input input) override {
    return wrapped()->upgrade(std::move(headers),
                              [clock = clock_, last = last_traffic_, input = std::move(input)](std::string_view bytes) {
                                *last = clock->monotonic();
                                return input(bytes);
                              });
  }
  void resume_input() override { wrapped()->resume_input(); }

 private:
  void check() {
    const std::lock_guard lock(mutex_);
    if (!timer_) return;
    const Duration left = last_traffic_->load() + timeout_ - clock_->monotonic();
    if (left <= Duration::zero()) return wrapped()->abort();
    timer_ = clock_->call_after(left, [this] { check(); });
  }

  const std::shared_ptr<Clock> clock_;
  const Duration timeout_;
  const std::shared_ptr<std::atomic<Duration>> last_traffic_ =
      std::make_shared<std::atomic<Duration>>(clock_->monotonic());
  std::mutex mutex_;
  std::unique_ptr<Clock::Timer> timer_;  ///< Null while this is being destroyed.
};

}  // namespace

std::shared_ptr<net::Exchange> with_idle_timeout(std::shared_ptr<net::Exchange> exchange, std::shared_ptr<Clock> clock,
                                                 Duration timeout) {
  if (timeout <= Duration::zero()) return exchange;
  return std::make_shared<IdleLimitedExchange>(std::move(exchange), std::move(clock), timeout);
}

}  // namespace trireme::kubelet
