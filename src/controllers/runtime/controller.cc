#include "controllers/runtime/controller.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "client/batching.h"
#include "controllers/runtime/attempt.h"

namespace trireme::controllers {

namespace {

/// The server, or its store, is away: that is nothing that a key is to blame for, and may end at any time.
bool is_away(const Status& status) { return status.is(Reason::kServiceUnavailable) || status.is(Reason::kTimeout); }
constexpr Duration kLongestWhileAway = std::chrono::seconds(30);

}  // namespace

Controller::Controller(const ControllerContext& context, std::string name, int workers, client::RateLimit limit)
    : context_(context),
      name_(std::move(name)),
      workers_(static_cast<size_t>(std::max(workers, 1))),
      queue_(context.clock, limit) {}

Controller::~Controller() = default;

void Controller::start() {
  begin();
  if (context_.single_threaded) return;
  queue_.call_workers(workers_, [this] {
    context_.workers->post([this] {
      while (!stopping_ && step()) continue;
      queue_.end_call();
    });
  });
}

void Controller::request_stop() {
  stopping_ = true;
  queue_.shut_down();
}

void Controller::stop() {
  request_stop();
  queue_.wait_calls();
}

bool Controller::step() {
  const std::optional<std::string> key = queue_.try_get();
  if (!key) return false;
  process(*key);
  queue_.done(*key);
  return true;
}

void Controller::batch_changes(const std::string& key, size_t objects) {
  // A caller of `step` decides the batches itself.
  if (!context_.single_threaded) client::batch_changes(queue_, key, objects);
}

void Controller::process(const std::string& key) {
  const Result<Outcome> outcome = attempt([&] { return reconcile(key); });
  if (outcome.ok()) {
    queue_.forget(key);
    if (outcome->requeue_after > Duration::zero()) queue_.add_after(key, outcome->requeue_after);
    return;
  }
  // These only say that the cache is behind: the watch brings the newer object, the retry finds it.
  if (outcome.status().is(Reason::kConflict) || outcome.status().is(Reason::kAlreadyExists)) {
    log::debug("Reconciliation met a conflict", {{"controller", name_}, {"key", key}, {"error", outcome.status()}});
  } else {
    log::warning("Reconciliation failed", {{"controller", name_}, {"key", key}, {"error", outcome.status()}});
  }
  queue_.add_rate_limited(key, is_away(outcome.status()) ? kLongestWhileAway : Duration::max());
}

}  // namespace trireme::controllers
