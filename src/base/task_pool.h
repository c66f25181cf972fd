#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace trireme {

/// Runs blocking tasks: reconciliations, calls to the container runtime, probes. A task never waits while fewer than
/// `max_threads` run; threads appear on demand and end after some idle seconds, so that an idle process has none.
/// The thread that was idle the shortest gets the next task. The last one gives free memory back to the system.
/// Thread-safe.
class TaskPool {
 public:
  /// For a pool whose users limit what they post: no task ever waits for another one to end.
  static constexpr size_t kUnlimited = static_cast<size_t>(-1);

  /// `name`: of the threads, 15 characters at most; a literal.
  explicit TaskPool(size_t max_threads, const char* name = "tasks") : max_threads_(max_threads), name_(name) {}
  /// Runs what is queued, then joins.
  ~TaskPool();
  TaskPool(const TaskPool&) = delete;
  TaskPool& operator=(const TaskPool&) = delete;

  void post(std::function<void()> task);
  /// Drops later posts, runs what is queued and joins. May be called twice.
  void shut_down();

  /// Marks the calling thread as waiting for another program. Meanwhile its pool, if it has one, may run one thread
  /// more, so that a program that hangs does not hold up the other tasks.
  class Waiting {
   public:
    Waiting();
    ~Waiting();
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;

   private:
    TaskPool* const pool_;
  };

 private:
  using Threads = std::list<std::jthread>;
  struct Sleeper {
    std::condition_variable woken;
    bool is_called = false;
  };

  /// Threads that are neither idle nor `Waiting`. Called with `mutex_` locked.
  size_t active() const;
  /// Wakes or starts a thread if a task needs one and the limit allows it. Releases the lock.
  void call_thread(std::unique_lock<std::mutex> lock);
  void run(Threads::iterator self);
  /// Returns false if the thread was not called in time.
  bool sleep(const std::shared_ptr<Sleeper>& self, std::unique_lock<std::mutex>& lock);

  const size_t max_threads_;
  const char* const name_;
  std::mutex mutex_;
  std::condition_variable ended_;  ///< The last thread has ended, after `shut_down`.
  std::deque<std::function<void()>> tasks_;
  Threads running_;
  Threads finished_;                            ///< They have left `run`; the next post joins them.
  std::vector<std::shared_ptr<Sleeper>> idle_;  ///< Of the running ones, in the order in which they fell asleep.
  size_t called_ = 0;   ///< Threads that were woken or started, and have not looked for a task yet.
  size_t waiting_ = 0;  ///< Of the running ones: see Waiting.
  bool stopping_ = false;
};

/// Tasks that were posted together, so that their starter can wait for all of them. Every one of them runs, also when
/// the pool is full of starters that wait, or takes no more tasks.
class TaskGroup {
 public:
  explicit TaskGroup(TaskPool& pool) : pool_(pool) {}
  ~TaskGroup() { wait(); }
  TaskGroup(const TaskGroup&) = delete;
  TaskGroup& operator=(const TaskGroup&) = delete;
  void post(std::function<void()> task);
  /// Runs what no thread of the pool has taken yet, then waits for the rest.
  void wait();

 private:
  /// Shared with the pool, whose threads may ask for a task after the group's destruction.
  struct State {
    std::mutex mutex;
    std::condition_variable finished;
    std::deque<std::function<void()>> tasks;
    size_t running = 0;

    /// Whether there was one.
    bool run_next();
  };

  TaskPool& pool_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

/// Runs its tasks one after the other, in the order of `post`, on a pool's threads; without tasks it takes up none.
/// The pool must outlive it. Thread-safe.
class TaskChain {
 public:
  explicit TaskChain(TaskPool& pool) : pool_(pool) {}
  /// Stops.
  ~TaskChain() { stop(); }
  TaskChain(const TaskChain&) = delete;
  TaskChain& operator=(const TaskChain&) = delete;

  void post(std::function<void()> task);
  /// Tasks that have not begun.
  size_t waiting() const;
  /// Waits for the task that runs and drops the others and later ones. Not called by a task. May be called twice.
  void stop();

 private:
  void run();

  TaskPool& pool_;
  mutable std::mutex mutex_;
  std::condition_variable ended_;
  std::deque<std::function<void()>> tasks_;
  bool running_ = false;  ///< `run` is queued in the pool or runs.
  bool stopped_ = false;
};

}  // namespace trireme
