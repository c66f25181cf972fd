#include "apiserver/streaming/streams.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status_convert.h"
#include "base/thread_name.h"

namespace trireme::apiserver {

Status Streams::start(const authn::UserInfo& user, std::function<void(std::stop_token)> run) {
  constexpr size_t kFewStreams = 5;
  std::list<Entry> finished;  // joined after the lock
  std::scoped_lock lock(mutex_);
  if (stopped_) return Status::unavailable("the server is shutting down");
  for (auto entry = running_.begin(); entry != running_.end();) {
    auto next = std::next(entry);
    if (entry->done) finished.splice(finished.end(), running_, entry);
    entry = next;
  }
  const auto own = static_cast<size_t>(std::ranges::count(running_, user.name, &Entry::user));
  if (own >= per_user_) {
    return api::too_many_requests(
        fmt::format("too many streams are open: the limit of {} for one user is set by the API server's flag "
                    "--max-streams-per-user",
                    per_user_),
        1);
  }
  const size_t total = 2 * per_user_;
  if (running_.size() >= (own < kFewStreams ? total : total - total / 10)) {
    return api::too_many_requests("too many streams are open", 1);
  }
  Entry& entry = running_.emplace_back();
  entry.user = user.name;
  entry.thread = std::jthread([this, &entry, run = std::move(run)](std::stop_token stop) {
    name_thread("stream");
    run(stop);
    std::scoped_lock done_lock(mutex_);
    entry.done = true;
  });
  return {};
}

void Streams::stop() {
  std::list<Entry> running;
  {
    std::scoped_lock lock(mutex_);
    stopped_ = true;
    running.swap(running_);
  }
  for (Entry& entry : running) entry.thread.request_stop();
  for (Entry& entry : running) entry.thread.join();
}

}  // namespace trireme::apiserver
