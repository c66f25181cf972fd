#pragma once

#include <concepts>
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
#include "health/part_name.h"
#include "health/problem.h"

namespace trireme::health {

/// How long the success of a part is valid.
inline constexpr Duration kCheckInterval = std::chrono::seconds(30);

/// How one attempt of a part has ended.
struct Outcome {
  Outcome(Status ended = {}) : status(std::move(ended)) {}  // NOLINT: implicit, so that TRY works in a part
  Outcome(Status ended, std::optional<Duration> pause, std::string advice = {})
      : status(std::move(ended)), again(pause), remedy(std::move(advice)) {}

  Status status;
  /// When the same function runs again. Without it, a failure is retried with a back-off. A success is checked after
  /// kCheckInterval at the latest.
  std::optional<Duration> again;
  std::string remedy;  ///< Overrides that of the part.
};

/// It may block, and should return soon after a request of `stop`.
using Attempt = std::function<Outcome(const std::stop_token& stop)>;

/// How a part renews the evidence that it works. There is no default, so a part without a check does not compile.
class Check {
 public:
  /// `examine` looks at work that happens anyway. While all is well, it writes nothing and calls no other machine.
  template <std::convertible_to<Attempt> Function>
  Check(Function examine) : examine_(std::move(examine)) {}  // NOLINT: implicit, so that a part can name a lambda
  /// For a part whose `reconcile` is as cheap as that.
  static Check by_reconciling() { return {Attempt()}; }

 private:
  friend class Supervisor;
  Attempt examine_;
};

/// Something that a machine keeps as it should be.
struct Part {
  PartName name{};
  std::vector<PartName> needs;  ///< Parts that must have succeeded once before this one runs.
  std::vector<PartName> after;  ///< Parts that must have had their first attempt, however it ended.
  std::string remedy;
  /// A `reconcile` that takes longer counts as failed until it ends. A check has 20 seconds.
  Duration patience = std::chrono::seconds(90);
  /// Runs until it has succeeded, and again after each `wake`.
  Attempt reconcile;
  Check check;
};

/// Runs the parts of a machine, each independently of the others' failures, and knows the condition of each
/// (docs/adr/0011-a-machine-is-supervised-parts.md). A part has a thread only during an attempt, and one attempt at a
/// time. All checks take turns on one thread, unless one is slow. Thread-safe.
///
///   Supervisor parts("pi", clock, stop, [&] { ... parts.problems() ... });
///   parts.add({.name = PartName::kRuntime, .reconcile = start_containerd, .check = containerd_runs});
///   TRY(parts.first_attempt(PartName::kRuntime));
class Supervisor {
 public:
  /// `on_change` is called without a lock, on any thread, after `problems()` has changed. No attempt begins after a
  /// request of `stop`.
  Supervisor(std::string machine, std::shared_ptr<Clock> clock, std::stop_token stop, std::function<void()> on_change);
  ~Supervisor() { stop(); }

  /// The part runs as soon as it may. Parts in `needs` and `after` that this machine lacks are ignored.
  void add(Part part);
  /// Reconciles the part soon, if this machine has it.
  void wake(PartName name);

  /// Waits until the part has ended or overrun its first attempt, or a part that it needs has. Returns that failure,
  /// or Timeout after a request of `stop`.
  Status first_attempt(PartName name);
  /// Waits until the part has succeeded once; false after a request of `stop`.
  bool wait_for_success(PartName name);

  /// At least once. True for a part that this machine lacks.
  bool has_succeeded(PartName name) const;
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
    bool must_reconcile = true;
    bool is_stale = false;      ///< Its check waits for its turn.
    bool is_scheduled = false;  ///< `timer` brings the next attempt, so the part needs no check.
    bool has_succeeded = false;
    std::optional<Status> first;  ///< How the first attempt has ended.
    Status status;
    std::string remedy;
    int failures = 0;
    std::unique_ptr<Clock::Timer> timer;  ///< Of the next attempt. Only this part's attempts and `stop` touch it.
  };

  const Entry* find(PartName name) const;
  /// Nothing while the part may still get its first attempt.
  static std::optional<Status> first_status(const Entry& entry);
  void start_due_parts();
  void make_due(Entry& entry, bool reconciles);
  void schedule_checks();
  void run_checks();
  void attempt(Entry& entry);
  void record(Entry& entry, const Outcome& outcome);
  void notify_waiters(Entry& entry);

  const std::string machine_;
  const std::shared_ptr<Clock> clock_;
  const std::function<void()> on_change_;
  std::stop_source stopping_;
  const std::stop_callback<std::function<void()>> follows_stop_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::list<Entry> entries_;
  std::unique_ptr<Clock::Timer> next_checks_;
  TaskPool pool_{TaskPool::kUnlimited, "parts"};
};

}  // namespace trireme::health
