#pragma once

#include <functional>
#include <memory>
#include <mutex>

#include "apiserver/fairness/seats.h"
#include "apiserver/http/context.h"
#include "apiserver/watch/derived.h"
#include "base/metrics.h"
#include "base/task_pool.h"

namespace trireme::apiserver::fairness {

/// Executes requests as their priority levels allow. A waiting request holds no thread. Thread-safe.
class Dispatcher {
 public:
  using Execute = std::function<void(const std::shared_ptr<RequestContext>& context)>;
  Dispatcher(std::shared_ptr<Caches> caches, int seats, Execute execute);
  ~Dispatcher() { stop(); }

  /// Reads the configuration, so that no request has to wait for that.
  Status start() { return classifier_.get().status(); }
  /// Executes an authenticated request on the calling thread or later on another, or answers 429.
  void dispatch(const std::shared_ptr<RequestContext>& context);
  /// Waits for the requests that have left their queues.
  void stop() { pool_.shut_down(); }
  void print_metrics(std::string& out);

 private:
  class Seat;
  void release(const Flow& flow);
  void execute(const Ticket& ticket);
  void reject(const Ticket& ticket, std::string_view reason);

  const std::shared_ptr<Clock> clock_;
  const Execute execute_;
  Derived<Classifier> classifier_;
  trireme::metrics::Counters dispatched_;
  trireme::metrics::Counters rejected_;
  trireme::metrics::Histograms waited_;
  std::mutex mutex_;
  Seats seats_;
  TaskPool pool_{TaskPool::kUnlimited, "queued-request"};  ///< The seats limit it.
};

}  // namespace trireme::apiserver::fairness
