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

}  // namespace

Supervisor::Supervisor(std::string machine, std::shared_ptr<Clock> clock, std::stop_token stop,
                       std::function<void()> on_change)
    : machine_(std::move(machine)),
      clock_(std::move(clock)),
      on_change_(std::move(on_change)),
      follows_stop_(std::move(stop), [this] { stopping_.request_stop(); }) {}

const Supervisor::Entry* Supervisor::find(std::string_view name) const {
  const auto found = std::ranges::find_if(entries_, [&](const Entry& entry) { return entry.part.name == name; });
  return found == entries_.end() ? nullptr : &*found;
}

void Supervisor::add(Part part) {
  const std::lock_guard lock(mutex_);
  const auto entries_of = [&](const std::vector<std::string>& names) {
    std::vector<const Entry*> found;
    for (const std::string& name : names) {
      if (const Entry* entry = find(name)) found.push_back(entry);
    }
    return found;
  };
  Entry entry{.needs = entries_of(part.needs), .after = entries_of(part.after)};
  entry.part = std::move(part);
  entries_.push_back(std::move(entry));
  start_due_parts();
}

void Supervisor::wake(std::string_view name) {
  const std::lock_guard lock(mutex_);
  for (Entry& entry : entries_) entry.is_due = entry.is_due || entry.part.name == name;
  start_due_parts();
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
    entry.is_due = false;
    entry.is_running = true;
    pool_.post([this, &entry] { attempt(entry); });
  }
}

// Timers are made and destroyed without the lock, because destroying one waits for its callback, which takes the lock.
void Supervisor::attempt(Entry& entry) {
  const Part& part = entry.part;
  const bool is_check = part.check && has_succeeded(part.name);
  entry.timer.reset();
  std::optional<TaskGroup> overrun(pool_);
  auto patience = clock_->call_after(part.patience, [&] {
    overrun->post([&] { record(entry, Status::timeout("it has not finished in " + format_duration(part.patience))); });
  });
  Outcome outcome = (is_check ? part.check : part.reconcile)(stopping_.get_token());
  if (outcome.status.ok() && part.check)
    outcome.again = std::min(outcome.again.value_or(kCheckInterval), kCheckInterval);
  patience.reset();
  overrun.reset();
  if (stopping_.stop_requested()) return;

  entry.failures = outcome.status.ok() ? 0 : entry.failures + 1;
  if (outcome.again || !outcome.status.ok()) {
    const Duration pause = outcome.again.value_or(doubled_times(kFirstRetry, entry.failures - 1, kLongestRetry));
    entry.timer = clock_->call_after(pause, [this, &part] { wake(part.name); });
  }
  record(entry, outcome);
  const std::lock_guard lock(mutex_);
  entry.is_running = false;
  start_due_parts();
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
  if (is_news && status.ok()) log::info("A part is healthy again", {{"part", entry.part.name}});
  if (is_news && !status.ok()) log::warning("A part is not healthy", {{"part", entry.part.name}, {"error", status}});
  // Before any waiter continues, so that a command that follows a start finds the problem.
  if (is_news) on_change_();
  const std::lock_guard lock(mutex_);
  if (!entry.first) entry.first = status;
  entry.has_succeeded = entry.has_succeeded || status.ok();
  changed_.notify_all();
  start_due_parts();
}

Status Supervisor::first_attempt(std::string_view name) {
  std::unique_lock lock(mutex_);
  const Entry* entry = find(name);
  if (entry == nullptr) return {};
  changed_.wait(lock, stopping_.get_token(), [&] { return first_status(*entry).has_value(); });
  return first_status(*entry).value_or(Status::timeout(fmt::format("stopped before the part {} had started", name)));
}

bool Supervisor::wait_for_success(std::string_view name) {
  std::unique_lock lock(mutex_);
  const Entry* entry = find(name);
  return entry == nullptr || changed_.wait(lock, stopping_.get_token(), [&] { return entry->has_succeeded; });
}

bool Supervisor::has_succeeded(std::string_view name) const {
  const std::lock_guard lock(mutex_);
  const Entry* entry = find(name);
  return entry == nullptr || entry->has_succeeded;
}

std::vector<Problem> Supervisor::problems() const {
  const std::lock_guard lock(mutex_);
  std::vector<Problem> found;
  for (const Entry& entry : entries_) {
    if (!entry.status.ok()) found.push_back({machine_, entry.part.name, entry.status.message(), entry.remedy});
  }
  return found;
}

std::string Supervisor::metrics() const {
  std::string out;
  metrics::print_head(out, "trireme_part_healthy", "gauge", "1 if a part of this machine has started and is healthy.");
  const std::lock_guard lock(mutex_);
  for (const Entry& entry : entries_) {
    out += fmt::format("trireme_part_healthy{} {:d}\n", metrics::label_text({"part"}, {entry.part.name}),
                       entry.has_succeeded && entry.status.ok());
  }
  return out;
}

void Supervisor::stop() {
  stopping_.request_stop();
  pool_.shut_down();
  for (Entry& entry : entries_) {
    entry.timer.reset();
    // What the functions own may refer to objects that end next.
    entry.part.reconcile = nullptr;
    entry.part.check = nullptr;
  }
}

}  // namespace trireme::health
