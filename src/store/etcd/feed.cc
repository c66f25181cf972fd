#include "store/etcd/feed.h"

#include <algorithm>
#include <utility>

#include "base/cut_off.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "store/checks.h"

namespace trireme::store::etcd {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kRecentEvents = 1000;
constexpr std::size_t kRecentEventBytes = 2u << 20;
/// About what etcd sends in one round of a replay. The hub delivers new changes only between two slices.
constexpr Revision kRevisionsPerSlice = 1000;
constexpr Duration kFirstPause = 50ms;
constexpr Duration kLongestPause = 2s;
/// A feed that is behind for so long is connected to a member that is cut off.
constexpr auto kLongestLag = 5s;

std::size_t size_of(const Event& event) { return sizeof(Event) + (event.entry.value ? event.entry.value->size() : 0); }

}  // namespace

Feed::Feed(std::shared_ptr<Client> client, const KeySpace& keys) : client_(std::move(client)), keys_(keys) {
  thread_ = named_thread("store-feed", [this] { run(); });
}

Feed::~Feed() {
  closing_.request_stop();
  thread_.join();
  hub_.reset();
}

Result<std::shared_ptr<WatchHub>> Feed::hub(std::chrono::milliseconds patience) {
  std::unique_lock lock(mutex_);
  // Once etcd has answered a request, the feed's next attempt will reach it, too.
  const auto has_failed = [&] {
    return !failure_.ok() && (expected_ == 0 || !failure_.is(Reason::kServiceUnavailable));
  };
  changed_.wait_until(lock, cut_off(), deadline_in(patience), [&] { return hub_ != nullptr || has_failed(); });
  if (hub_) return hub_;
  return failure_.ok() ? Status::unavailable("etcd has not answered yet") : failure_;
}

Feed::Mark Feed::mark() {
  const std::lock_guard lock(mutex_);
  return {epoch_, position_};
}

Status Feed::answered(Revision revision, Mark before) {
  std::unique_lock lock(mutex_);
  const bool restored = revision < before.position;
  // A request that began before the first epoch belongs to it.
  if (before.epoch == epoch_ || (before.epoch == 0 && epoch_ == 1)) {
    if (!restored) expect_locked(revision);
    restored_ = restored_ || restored;
    if (restored && stream_ != nullptr) stream_->cancel();
    if (stream_ == nullptr && !std::exchange(retry_now_, true)) changed_.notify_all();
  }
  if (!restored || changed_.wait_for(lock, cut_off(), kLongestLag, [&] { return ended_epochs_ >= before.epoch; }))
    return {};
  return Status::unavailable("etcd was restored to an earlier state, which this server has not read yet");
}

void Feed::expect_locked(Revision revision) {
  // Also at or below `position_`, which moves before the hub gets the events.
  if (hub_) hub_->expect(revision);
  if (revision <= position_) return;
  expected_ = std::max(expected_, revision);
  if (only_prefix_ && stream_ != nullptr) stream_->request_progress();
  const auto now = std::chrono::steady_clock::now();
  if (position_ >= awaited_ || held_up_) {
    awaited_ = revision;
    awaited_since_ = now;
  } else if (now - awaited_since_ > kLongestLag && stream_ != nullptr) {
    log::warning("Changes from etcd are late; asking another member", {{"revision", awaited_}});
    stream_->cancel();
    awaited_since_ = now;
  }
}

void Feed::compacted(Revision revision) {
  const std::lock_guard lock(mutex_);
  compacted_ = std::max(compacted_, revision);
  if (hub_) hub_->compacted(compacted_);
}

void Feed::run() {
  const std::stop_token stop = closing_.get_token();
  Duration pause = kFirstPause;
  bool complained = false;
  while (!stop.stop_requested()) {
    const Revision before = position_;
    Status status = follow();
    if (stop.stop_requested()) return;
    if (position_ != before) {
      pause = kFirstPause;
      complained = false;
    }
    if (status.is(Reason::kExpired)) status = skip_gap();
    if (status.ok()) continue;
    if (status.is(Reason::kForbidden) && !only_prefix_) {
      log::info("The user may not watch all of etcd; following the cluster's keys only", {{"error", status}});
      const std::lock_guard lock(mutex_);
      only_prefix_ = true;
      continue;
    }
    if (!std::exchange(complained, true)) log::warning("The etcd watch failed; retrying", {{"error", status}});
    {
      const std::lock_guard lock(mutex_);
      failure_ = status;
      retry_now_ = false;
    }
    changed_.notify_all();
    if (!real_clock()->sleep_for(kFirstPause, stop)) return;
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, stop, pause - kFirstPause, [&] { return retry_now_ || restored_; });
    pause = doubled(pause, kLongestPause);
  }
}

Result<std::unique_ptr<WatchStream>> Feed::watch_all(Revision after) {
  if (!only_prefix_) return client_->watch("", "", after, closing_.get_token());
  const auto [start, end] = keys_.range_to_etcd("", "");
  return client_->watch(start, end, after, closing_.get_token());
}

Status Feed::check_history(Revision revision) const {
  // etcd before 3.4.36 and 3.5.18 forgets a deletion at the very revision that it was compacted to. Reading at the
  // revision before fails then.
  const std::string key = keys_.range_to_etcd("", "").first;
  const RangeOptions options{.revision = revision, .count_only = true};
  return client_->range(key, key + '\0', options).status();
}

Status Feed::follow() {
  TRY_ASSIGN(std::unique_ptr<WatchStream> stream, watch_all(position_));
  TRY_ASSIGN(const bool resumes, hub_ ? has_same_history(*stream) : Result<bool>(false));
  if (resumes) {
    log::info("The etcd watch has resumed", {{"revision", position_}});
  } else {
    if (hub_) {
      log::warning("Another etcd answers, or a restored one: starting again", {{"revision", stream->began_at()}});
      TRY_ASSIGN(stream, watch_all(0));  // The first stream begins at a revision of the lost history.
    }
    start_epoch(*stream);
  }
  const auto make_known = [&](WatchStream* known) {
    const std::lock_guard lock(mutex_);
    stream_ = known;
    if (known != nullptr) failure_ = {};
    if (known != nullptr && restored_) known->cancel();
  };
  make_known(stream.get());
  changed_.notify_all();
  const auto hold_up = [&](bool held_up) {
    const std::lock_guard lock(mutex_);
    held_up_ = held_up;
  };
  for (;;) {
    // etcd keeps what the watches are too slow for.
    hold_up(true);
    hub_->wait_for_room(closing_.get_token());
    hold_up(false);
    auto batch = stream->next();
    if (!batch.ok()) {
      make_known(nullptr);
      return batch.status();
    }
    take(*stream, *std::move(batch));
  }
}

Result<bool> Feed::has_same_history(const WatchStream& stream) {
  if (const std::lock_guard lock(mutex_); restored_ || stream.cluster() != cluster_) return false;
  const Status kept = check_history(position_);
  if (kept.is(Reason::kBadRequest)) return false;
  TRY(kept);
  if (!last_put_.value) return true;
  // Other clients may have written a restored etcd beyond the feed's position already.
  const auto found = client_->range(last_put_.key, last_put_.key + '\0', {.revision = last_put_.mod_revision});
  if (found.status().is(Reason::kExpired)) return true;
  TRY(found.status());
  if (found->entries.empty()) return false;
  const KeyValue& stored = found->entries.front();
  return stored.mod_revision == last_put_.mod_revision && stored.lease == last_put_.lease &&
         *stored.value == *last_put_.value;
}

void Feed::start_epoch(const WatchStream& stream) {
  auto other = std::make_shared<WatchHub>(
      stream.began_at(), [this](std::string_view start, std::string_view end, Revision after, std::size_t limit) {
        return history(start, end, after, limit);
      });
  std::unique_lock lock(mutex_);
  std::swap(hub_, other);
  ++epoch_;
  cluster_ = stream.cluster();
  restored_ = false;
  last_put_ = {};
  position_ = last_event_ = recent_after_ = stream.began_at();
  awaited_ = compacted_ = 0;
  if (epoch_ > 1) expected_ = 0;
  if (expected_ > position_) hub_->expect(expected_);
  recent_.clear();
  recent_bytes_ = 0;
  lock.unlock();
  other.reset();  // This ends the old hub's watches, and waits for the calls of their sinks.
  lock.lock();
  ended_epochs_ = epoch_ - 1;
}

void Feed::take(WatchStream& stream, WatchStream::Batch batch) {
  const Revision newest = batch.events.empty() ? 0 : batch.events.back().entry.mod_revision;
  for (const Event& event : batch.events) {
    if (event.type == Event::Type::kPut) last_put_ = event.entry;
  }
  std::erase_if(batch.events, [&](Event& event) { return !keys_.from_etcd(event.entry.key); });
  {
    // `history` must not see an event beyond the position, or its watch would get the event again from the hub.
    const std::lock_guard lock(mutex_);
    if (newest != 0) last_event_ = newest;
    remember(batch.events);
    position_ = std::max(position_, batch.revision);
    // The member may not have come so far when it was asked.
    if (only_prefix_ && batch.events.empty() && position_ < expected_) stream.request_progress();
  }
  hub_->publish(std::move(batch.events));
  hub_->advance(batch.revision);
}

void Feed::remember(const std::vector<Event>& events) {
  for (const Event& event : events) {
    recent_.push_back(event);
    recent_bytes_ += size_of(event);
  }
  while (recent_.size() > kRecentEvents || recent_bytes_ > kRecentEventBytes) {
    recent_after_ = recent_.front().entry.mod_revision;
    while (!recent_.empty() && recent_.front().entry.mod_revision == recent_after_) {
      recent_bytes_ -= size_of(recent_.front());
      recent_.pop_front();
    }
  }
}

Status Feed::skip_gap() {
  const std::string key = keys_.range_to_etcd("", "").first;
  TRY_ASSIGN(const RangeResult now, client_->range(key, key + '\0', {.count_only = true}));
  log::warning("etcd was compacted while no changes came: watches start again", {{"revision", now.revision}});
  {
    const std::lock_guard lock(mutex_);
    position_ = last_event_ = recent_after_ = now.revision;
    recent_.clear();
    recent_bytes_ = 0;
  }
  hub_->skip(now.revision);
  return {};
}

Result<HistorySlice> Feed::history(std::string_view start, std::string_view end, Revision after, std::size_t limit) {
  {
    const std::lock_guard lock(mutex_);
    if (after >= recent_after_) {
      HistorySlice slice{.events = {}, .through = std::max(after, position_)};
      auto event =
          std::ranges::upper_bound(recent_, after, {}, [](const Event& each) { return each.entry.mod_revision; });
      for (; event != recent_.end(); ++event) {
        const Revision revision = event->entry.mod_revision;
        if (slice.events.size() >= limit && slice.events.back().entry.mod_revision != revision) {
          slice.through = revision - 1;
          break;
        }
        if (event->entry.key >= start && below(event->entry.key, end)) slice.events.push_back(*event);
      }
      return slice;
    }
  }
  return replay(start, end, after, limit);
}

Result<HistorySlice> Feed::replay(std::string_view start, std::string_view end, Revision after, std::size_t limit) {
  HistorySlice slice;
  Revision newest = 0;
  {
    const std::lock_guard lock(mutex_);
    newest = last_event_;
    slice.through = std::max(after, position_);
  }
  if (newest <= after) return slice;
  slice.through = after;
  if (const Status kept = check_history(after); kept.is(Reason::kExpired)) return kept;
  TRY_ASSIGN(const std::unique_ptr<WatchStream> stream, watch_all(after));
  while (slice.through < std::min(newest, after + kRevisionsPerSlice) && slice.events.size() < limit) {
    auto batch = stream->next();
    if (!batch.ok()) {
      if (slice.through > after) break;  // the rest comes with the next call
      return batch.status();
    }
    for (Event& event : batch->events) {
      if (!keys_.from_etcd(event.entry.key)) continue;
      if (event.entry.key >= start && below(event.entry.key, end)) slice.events.push_back(std::move(event));
    }
    slice.through = std::max(slice.through, batch->revision);
  }
  return slice;
}

}  // namespace trireme::store::etcd
