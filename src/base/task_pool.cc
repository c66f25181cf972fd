#include "base/task_pool.h"

#include <malloc.h>

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"

namespace trireme {
namespace {

constexpr std::chrono::seconds kIdle{10};
constexpr size_t kMaxWaiting = 512;

/// The pool whose thread this is; null for other threads, and inside a `Waiting`.
thread_local TaskPool* own_pool = nullptr;

/// Takes the first task and runs it. `lock`, which guards `tasks`, is released meanwhile.
void run_first(std::deque<std::function<void()>>& tasks, std::unique_lock<std::mutex>& lock) {
  std::function<void()> task = std::move(tasks.front());
  tasks.pop_front();
  lock.unlock();
  task();
  task = nullptr;  // What it holds may belong to a thread that waits for its end.
  lock.lock();
}

}  // namespace

TaskPool::~TaskPool() { shut_down(); }

void TaskPool::shut_down() {
  Threads finished;  // joined when the lock is released
  std::unique_lock lock(mutex_);
  stopping_ = true;
  changed_.notify_all();
  ended_.wait(lock, [this] { return running_.empty(); });
  finished.swap(finished_);
}

void TaskPool::post(std::function<void()> task) {
  Threads finished;  // joined when the lock is released
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  tasks_.push_back(std::move(task));
  finished.swap(finished_);
  if (idle_ >= tasks_.size()) {
    lock.unlock();
    changed_.notify_one();
  } else {
    add_thread();
  }
}

void TaskPool::add_thread() {
  if (running_.size() - std::min(waiting_, kMaxWaiting) >= max_threads_) return;
  const auto thread = running_.emplace(running_.end());
  try {
    *thread = std::jthread([this, thread] { run(thread); });
  } catch (const std::system_error& error) {
    // The task waits for a running thread, or for the next post.
    running_.erase(thread);
    log::error("Cannot start a thread", {{"name", name_}, {"error", error.what()}});
  }
}

TaskPool::Waiting::Waiting() : pool_(std::exchange(own_pool, nullptr)) {
  if (pool_ == nullptr) return;
  const std::lock_guard lock(pool_->mutex_);
  ++pool_->waiting_;
  if (pool_->tasks_.size() > pool_->idle_ && !pool_->stopping_) pool_->add_thread();
}

TaskPool::Waiting::~Waiting() {
  if (pool_ == nullptr) return;
  own_pool = pool_;
  const std::lock_guard lock(pool_->mutex_);
  --pool_->waiting_;
}

void TaskPool::run(Threads::iterator self) {
  name_thread(name_);
  own_pool = this;
  std::unique_lock lock(mutex_);
  while (running_.size() - waiting_ <= max_threads_) {
    if (!tasks_.empty()) {
      run_first(tasks_, lock);
      continue;
    }
    if (stopping_) break;
    ++idle_;
    const bool woken = changed_.wait_for(lock, kIdle, [&] { return stopping_ || !tasks_.empty(); });
    --idle_;
    if (woken) continue;
    if (running_.size() == 1) {
      // The work is over: what it has freed goes back to the system.
      lock.unlock();
      ::malloc_trim(0);
      lock.lock();
      if (!tasks_.empty()) continue;
    }
    break;
  }
  if (!tasks_.empty()) changed_.notify_one();  // This thread is one too many, and may have been woken for the task.
  finished_.splice(finished_.end(), running_, self);
  if (stopping_ && running_.empty()) ended_.notify_all();
}

void TaskGroup::post(std::function<void()> task) {
  {
    std::lock_guard lock(state_->mutex);
    state_->tasks.push_back(std::move(task));
  }
  pool_.post([state = state_] { (void)state->run_next(); });
}

bool TaskGroup::State::run_next() {
  std::unique_lock lock(mutex);
  if (tasks.empty()) return false;
  ++running;
  run_first(tasks, lock);
  if (--running == 0) finished.notify_all();
  return true;
}

void TaskGroup::wait() {
  while (state_->run_next()) {
  }
  std::unique_lock lock(state_->mutex);
  state_->finished.wait(lock, [&] { return state_->running == 0; });
}

void TaskChain::post(std::function<void()> task) {
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  tasks_.push_back(std::move(task));
  if (std::exchange(running_, true)) return;
  pool_.post([this] { run(); });
}

void TaskChain::run() {
  std::unique_lock lock(mutex_);
  while (!tasks_.empty()) run_first(tasks_, lock);
  running_ = false;
  ended_.notify_all();  // before the lock is released: then the chain may be destroyed
}

size_t TaskChain::waiting() const {
  const std::lock_guard lock(mutex_);
  return tasks_.size();
}

void TaskChain::stop() {
  std::deque<std::function<void()>> dropped;
  std::unique_lock lock(mutex_);
  stopped_ = true;
  dropped.swap(tasks_);
  ended_.wait(lock, [this] { return !running_; });
}

}  // namespace trireme
