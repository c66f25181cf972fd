#pragma once

#include <condition_variable>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/task_pool.h"
#include "health/problem.h"

namespace trireme::health {

/// How long the success of a part with a `check` is valid.
inline constexpr Duration kCheckInterval = std::chrono::seconds(30);

/// How one attempt of a part has ended.
struct Outcome {
  Outcome(Status ended = {}) : status(std::move(ended)) {}  // NOLINT: implicit, so that TRY works in a part
  Outcome(Status ended, std::optional<Duration> pause, std::string advice = {})
      : status(std::move(ended)), again(pause), remedy(std::move(advice)) {}

  Status status;
  /// When the part runs next. Without it, a failure is retried with a back-off, and a success waits for `wake` or the
  /// part's next check.
  std::optional<Duration> again;
  std::string remedy;  ///< Overrides that of the part.
};

/// Something that a machine keeps as it should be.
struct Part {
  std::string name;
  std::vector<std::string> needs;  ///< Parts that must have succeeded once before this one runs.
  std::vector<std::string> after;  ///< Parts that must have had their first attempt, however it ended.
  std::string remedy;
  /// An attempt that takes longer counts as failed until it ends.
  Duration patience = std::chrono::seconds(90);
  /// Must be repeatable. It may block, and should return soon after a request of `stop`.
  std::function<Outcome(const std::stop_token& stop)> reconcile;
  /// Examines the evidence that the part still works. Once `reconcile` has succeeded, all later attempts call this
  /// instead, at least every kCheckInterval. May be null.
  std::function<Outcome(const std::stop_token& stop)> check;
};

/// Runs the parts of a machine, each independently of the others' failures, and knows the condition of each
/// (docs/adr/0011-a-machine-is-supervised-parts.md). A part has a thread only during an attempt, and one attempt at a
/// time. Thread-safe.
///
///   Supervisor parts("pi", clock, stop, [&] { ... parts.problems() ... });
///   parts.add({.name = "runtime", .reconcile = start_containerd});
///   parts.add({.name = "node", .needs = {"runtime"}, .reconcile = start_kubelet});
///   TRY(parts.first_attempt("node"));
class Supervisor {
 public:
  /// `on_change` is called without a lock, on any thread, after `problems()` has changed. No attempt begins after a
  /// request of `stop`.
  Supervisor(std::string machine, std::shared_ptr<Clock> clock, std::stop_token stop, std::function<void()> on_change);
  ~Supervisor() { stop(); }

  /// The part runs as soon as it may. Names in `needs` and `after` that were not added before are ignored.
  void add(Part part);
  /// Runs the part again soon. Does nothing for an unknown name.
  void wake(std::string_view name);

  /// Waits until the part has ended or overrun its first attempt, or a part that it needs has. Returns that failure,
  /// or Timeout after a request of `stop`.
  Status first_attempt(std::string_view name);
  /// Waits until the part has succeeded once; false after a request of `stop`.
  bool wait_for_success(std::string_view name);

  /// At least once. True for an unknown name.
  bool has_succeeded(std::string_view name) const;
  /// A part that only waits for another has no problem of its own.
  std::vector<Problem> problems() const;
  /// `trireme_part_healthy` for each part, as Prometheus text.
  std::string metrics() const;

  /// Waits for the attempts that run, and destroys the parts' functions. May be called twice.
  void stop();

 private:
  struct Entry {
    Part part;
    std::vector<const Entry*> needs;
    std::vector<const Entry*> after;
    bool is_due = true;
    bool is_running = false;
    bool has_succeeded = false;
    std::optional<Status> first;  ///< How the first attempt has ended.
    Status status;
    std::string remedy;
    int failures = 0;
    std::unique_ptr<Clock::Timer> timer;  ///< Of the next attempt. Only this part's attempts and `stop` touch it.
  };

  const Entry* find(std::string_view name) const;
  /// Nothing while the part may still get its first attempt.
  static std::optional<Status> first_status(const Entry& entry);
  void start_due_parts();
  void attempt(Entry& entry);
  void record(Entry& entry, const Outcome& outcome);

  const std::string machine_;
  const std::shared_ptr<Clock> clock_;
  const std::function<void()> on_change_;
  std::stop_source stopping_;
  const std::stop_callback<std::function<void()>> follows_stop_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::list<Entry> entries_;
  TaskPool pool_{TaskPool::kUnlimited, "parts"};
};

}  // namespace trireme::health
