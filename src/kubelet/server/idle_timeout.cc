#include "kubelet/server/idle_timeout.h"

#include <atomic>
#include <mutex>
#include <utility>

namespace trireme::kubelet {
namespace {

class IdleLimitedExchange final : public net::Exchange {
 public:
  IdleLimitedExchange(std::shared_ptr<net::Exchange> inner, std::shared_ptr<Clock> clock, Duration timeout)
      : inner_(std::move(inner)), clock_(std::move(clock)), timeout_(timeout) {
    const std::lock_guard lock(mutex_);
    timer_ = clock_->call_after(timeout_, [this] { check(); });
  }
  ~IdleLimitedExchange() override {
    std::unique_ptr<Clock::Timer> timer;  // Destroyed after the unlock, because that waits for a running `check`.
    const std::lock_guard lock(mutex_);
    timer = std::move(timer_);
  }

  const net::Request& request() const override { return inner_->request(); }
  std::string take_body() override { return inner_->take_body(); }
  void respond(int status, net::Headers headers, std::vector<SharedBytes> body) override {
    inner_->respond(status, std::move(headers), std::move(body));
  }
  void start(int status, net::Headers headers) override { inner_->start(status, std::move(headers)); }
  size_t write(SharedBytes bytes) override {
    *last_traffic_ = clock_->monotonic();
    return inner_->write(std::move(bytes));
  }
  void finish() override { inner_->finish(); }
  void abort() override { inner_->abort(); }
  bool upgrade(net::Headers headers, Input input) override {
    return inner_->upgrade(std::move(headers),
                           [clock = clock_, last = last_traffic_, input = std::move(input)](std::string_view bytes) {
                             *last = clock->monotonic();
                             return input(bytes);
                           });
  }
  void resume_input() override { inner_->resume_input(); }
  void follow_client() override { inner_->follow_client(); }
  bool closed() const override { return inner_->closed(); }
  void on_closed(std::function<void()> callback) override { inner_->on_closed(std::move(callback)); }
  void on_drained(std::function<void()> callback) override { inner_->on_drained(std::move(callback)); }

 private:
  void check() {
    const std::lock_guard lock(mutex_);
    if (!timer_) return;
    const Duration left = last_traffic_->load() + timeout_ - clock_->monotonic();
    if (left <= Duration::zero()) return inner_->abort();
    timer_ = clock_->call_after(left, [this] { check(); });
  }

  const std::shared_ptr<net::Exchange> inner_;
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
