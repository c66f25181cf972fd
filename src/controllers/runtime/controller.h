#pragma once

#include <atomic>
#include <string>

#include "base/result.h"
#include "client/work_queue.h"
#include "controllers/runtime/context.h"

/// What every controller is made of: a queue of keys, workers, and one function that brings one key's world nearer to
/// what is asked for.
namespace trireme::controllers {

/// What a successful reconciliation asks for: nothing, or to be called again after a time (for what only time changes).
struct Outcome {
  Duration requeue_after = Duration::zero();
  static Outcome done() { return {}; }
  static Outcome again_after(Duration delay) { return {delay}; }
};

/// A level-triggered controller. A subclass registers its informers' handlers in its constructor (they only call
/// `enqueue`) and reads all it needs from the caches when `reconcile` is called.
class Controller {
 public:
  Controller(const ControllerContext& context, std::string name, int workers = 1, client::RateLimit limit = {});
  /// `stop` must have been called when the workers were started.
  virtual ~Controller();
  Controller(const Controller&) = delete;
  Controller& operator=(const Controller&) = delete;

  /// Brings the object `key` to its desired state, as far as one pass can. Called by one worker at a time per key; a
  /// failure is logged and tried again with back-off, so it need not be handled inside.
  virtual Result<Outcome> reconcile(const std::string& key) = 0;

  /// Called once before the workers start, when all caches are filled.
  virtual void begin() {}

  void enqueue(std::string key) { queue_.add(std::move(key)); }
  void enqueue_after(std::string key, Duration delay) { queue_.add_after(std::move(key), delay); }

  /// From now on ready keys are reconciled on `ControllerContext::workers`, as many at a time as there are workers.
  /// With `ControllerContext::single_threaded` nothing runs by itself: `step` does the work.
  void start();
  /// Takes one ready key and reconciles it on the caller's thread; false when none is ready.
  bool step();
  /// From now on no pass begins; those under way finish. Does not wait.
  void request_stop();
  /// The same, then waits. Both are safe to call twice.
  void stop();

  const std::string& name() const { return name_; }
  int workers() const { return workers_; }
  client::WorkQueue& queue() { return queue_; }

 protected:
  client::Client& client() { return context_.client; }
  /// For reads that upstream's controller makes from an informer, and its role therefore does not allow.
  client::Client& shared_client() { return context_.shared_client ? *context_.shared_client : context_.client; }
  Clock& clock() { return *context_.clock; }
  /// Called in `reconcile` by a pass that looks at `objects` objects. If these are many, the next pass of the key waits
  /// in proportion, at most a second, so that it takes up many changes at once and a large owner uses a bounded share
  /// of a core.
  void batch_changes(const std::string& key, size_t objects);
  const ControllerContext& context() const { return context_; }

 private:
  void process(const std::string& key);

  ControllerContext context_;
  const std::string name_;
  const size_t workers_;
  client::WorkQueue queue_;
  std::atomic<bool> stopping_ = false;
};

}  // namespace trireme::controllers
