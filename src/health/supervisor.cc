#include "health/supervisor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/doubling.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/metrics.h"

namespace trireme::health {
namespace {

constexpr Duration kFirstRetry = std::chrono::seconds(1);
constexpr Duration kLongestRetry = std::chrono::seconds(30);
/// With kCheckInterval, a check that hangs is a problem within a minute.
constexpr Duration kCheckTimeout = std::chrono::seconds(20);
/// After this time, the checks that still wait for their turn get threads of their own.
constexpr Duration kMaxCheckDelay = std::chrono::seconds(2);

}  // namespace

Supervisor::Supervisor(std::string machine, std::shared_ptr<Clock> clock, std::stop_token stop,
                       std::function<void()> on_change)
    : machine_(std::move(machine)),
      clock_(std::move(clock)),
      on_change_(std::move(on_change)),
      follows_stop_(std::move(stop), [this] { stopping_.request_stop(); }) {
  schedule_checks();
}

const Supervisor::Entry* Supervisor::find(PartName name) const {
  const auto found = std::ranges::find_if(entries_, [&](const Entry& entry) { return entry.part.name == name; });
  return found == entries_.end() ? nullptr : &*found;
}

void Supervisor::add(Part part) {
  const std::lock_guard lock(mutex_);
  const auto entries_of = [&](const std::vector<PartName>& names) {
    std::vector<const Entry*> found;
    for (const PartName name : names) {
      if (const Entry* entry = find(name)) found.push_back(entry);
    }
    return found;
  };
  Entry& entry = entries_.emplace_back(Entry{std::move(part)});
  entry.needs = entries_of(entry.part.needs);
  entry.after = entries_of(entry.part.after);
  start_due_parts();
}

void Supervisor::wake(PartName name) {
  const std::lock_guard lock(mutex_);
  for (Entry& entry : entries_) {
    if (entry.part.name == name) make_due(entry, /*reconciles=*/true);
  }
}

/// The caller holds the lock.
void Supervisor::make_due(Entry& entry, bool reconciles) {
  entry.is_due = true;
  entry.must_reconcile = entry.must_reconcile || reconciles;
  start_due_parts();
}

void Supervisor::schedule_checks() {
  std::unique_ptr<Clock::Timer> ended;  // Destroyed after the lock is released.
  const std::lock_guard lock(mutex_);
  ended = std::exchange(next_checks_, clock_->call_after(kCheckInterval, [this] {
    const std::lock_guard due_lock(mutex_);
    if (!stopping_.stop_requested()) pool_.post([this] { run_checks(); });
  }));
}

void Supervisor::run_checks() {
  schedule_checks();
  const auto delay = clock_->call_after(kMaxCheckDelay, [this] {
    const std::lock_guard lock(mutex_);
    for (Entry& entry : entries_) {
      if (std::exchange(entry.is_stale, false)) make_due(entry, /*reconciles=*/false);
    }
  });
  std::unique_lock lock(mutex_);
  for (Entry& entry : entries_) entry.is_stale = entry.has_succeeded && !entry.is_scheduled;
  for (Entry& entry : entries_) {
    if (!std::exchange(entry.is_stale, false) || entry.is_running || stopping_.stop_requested()) continue;
    entry.is_running = true;
    lock.unlock();
    attempt(entry);
    lock.lock();
  }
}

std::optional<Status> Supervisor::first_status(const Entry& entry) {
  if (entry.first) return entry.first;
  for (const Entry* needed : entry.needs) {
    if (auto status = first_status(*needed); status && !status->ok()) return status;
  }
  return std::nullopt;
}

void Supervisor::start_due_parts() {
  if (stopping_.stop_requested()) return;
  for (Entry& entry : entries_) {
    const bool may_run =
        std::ranges::all_of(entry.needs, &Entry::has_succeeded) &&
        std::ranges::all_of(entry.after, [](const Entry* each) { return first_status(*each).has_value(); });
    if (!entry.is_due || entry.is_running || !may_run) continue;
    entry.is_running = true;
    pool_.post([this, &entry] { attempt(entry); });
  }
}

// Timers are made and destroyed without the lock, because destroying one waits for its callback, which takes the lock.
void Supervisor::attempt(Entry& entry) {
  const Part& part = entry.part;
  entry.timer.reset();
  std::unique_lock lock(mutex_);
  entry.is_due = false;
  const bool reconciles = std::exchange(entry.must_reconcile, false) || !part.check.examine_;
  lock.unlock();
  const Duration limit = reconciles ? part.patience : kCheckTimeout;
  std::optional<TaskGroup> overrun(pool_);
  auto patience = clock_->call_after(limit, [&] {
    overrun->post([&] {
      record(entry, Status::timeout("it has not finished in " + format_duration(limit)));
      const std::lock_guard overrun_lock(mutex_);
      notify_waiters(entry);
    });
  });
  const Outcome outcome = (reconciles ? part.reconcile : part.check.examine_)(stopping_.get_token());
  patience.reset();
  overrun.reset();
  if (stopping_.stop_requested()) return;

  entry.failures = outcome.status.ok() ? 0 : entry.failures + 1;
  const bool is_scheduled = !outcome.status.ok() || outcome.again.value_or(kCheckInterval) < kCheckInterval;
  if (is_scheduled) {
    const Duration pause = outcome.again.value_or(doubled_times(kFirstRetry, entry.failures - 1, kLongestRetry));
    entry.timer = clock_->call_after(pause, [this, &entry, reconciles] {
      const std::lock_guard due_lock(mutex_);
      make_due(entry, reconciles);
    });
  }
  record(entry, outcome);
  lock.lock();
  entry.is_scheduled = is_scheduled;
  entry.is_running = false;
  notify_waiters(entry);
}

void Supervisor::record(Entry& entry, const Outcome& outcome) {
  const Status& status = outcome.status;
  bool is_news = false;
  {
    const std::lock_guard lock(mutex_);
    is_news = status.ok() != entry.status.ok() || status.message() != entry.status.message();
    entry.status = status;
    entry.remedy = outcome.remedy.empty() ? entry.part.remedy : outcome.remedy;
  }
  if (is_news && status.ok()) log::info("A part is healthy again", {{"part", text_of(entry.part.name)}});
  if (is_news && !status.ok())
    log::warning("A part is not healthy", {{"part", text_of(entry.part.name)}, {"error", status}});
  // Before any waiter continues, so that a command that follows a start finds the problem.
  if (is_news) on_change_();
}

/// The caller holds the lock.
void Supervisor::notify_waiters(Entry& entry) {
  if (!entry.first) entry.first = entry.status;
  entry.has_succeeded = entry.has_succeeded || entry.status.ok();
  changed_.notify_all();
  start_due_parts();
}

Status Supervisor::first_attempt(PartName name) {
  std::unique_lock lock(mutex_);
  const Entry* entry = find(name);
  if (entry == nullptr) return {};
  changed_.wait(lock, stopping_.get_token(), [&] { return first_status(*entry).has_value(); });
  return first_status(*entry).value_or(
      Status::timeout(fmt::format("stopped before the part {} had started", text_of(name))));
}

bool Supervisor::wait_for_success(PartName name) {
  std::unique_lock lock(mutex_);
  const Entry* entry = find(name);
  return entry == nullptr || changed_.wait(lock, stopping_.get_token(), [&] { return entry->has_succeeded; });
}

bool Supervisor::has_succeeded(PartName name) const {
  const std::lock_guard lock(mutex_);
  const Entry* entry = find(name);
  return entry == nullptr || entry->has_succeeded;
}

std::vector<Problem> Supervisor::problems() const {
  const std::lock_guard lock(mutex_);
  std::vector<Problem> found;
  for (const Entry& entry : entries_) {
    if (!entry.status.ok())
      found.push_back({machine_, std::string(text_of(entry.part.name)), entry.status.message(), entry.remedy});
  }
  return found;
}

std::string Supervisor::metrics() const {
  std::string out;
  metrics::print_head(out, "trireme_part_healthy", "gauge", "1 if a part of this machine has started and is healthy.");
  const std::lock_guard lock(mutex_);
  for (const Entry& entry : entries_) {
    out += fmt::format("trireme_part_healthy{} {:d}\n",
                       metrics::label_text({"part"}, {std::string(text_of(entry.part.name))}),
                       entry.has_succeeded && entry.status.ok());
  }
  return out;
}

void Supervisor::stop() {
  stopping_.request_stop();
  pool_.shut_down();
  next_checks_.reset();
  for (Entry& entry : entries_) {
    entry.timer.reset();
    // What the functions own may refer to objects that end next.
    entry.part.reconcile = nullptr;
    entry.part.check.examine_ = nullptr;
  }
}

}  // namespace trireme::health
