#include "apiserver/server/peer_watches.h"

#include <array>

#include "api/types/corev1.h"
#include "apiserver/watch/burst.h"
#include "base/log.h"
#include "base/thread_name.h"

namespace trireme::apiserver {
namespace {

constexpr Duration kPeerHeartbeat = std::chrono::seconds(25);
/// Then the client is authorized again.
constexpr Duration kPeerWatchLifetime = std::chrono::minutes(30);
constexpr size_t kMaxUnreadPeerBytes = 16 << 20;

std::array<const api::ResourceInfo*, 2> sources_of_peers() {
  return {&api::resource_of<api::corev1::Pod>(), &api::resource_of<api::corev1::Namespace>()};
}

}  // namespace

void PeerWatches::Signal::raise() {
  const std::lock_guard lock(mutex);
  is_raised = true;
  changed.notify_one();
}

bool PeerWatches::Signal::wait(const std::stop_token& stop) {
  std::unique_lock lock(mutex);
  return changed.wait(lock, stop, [this] { return std::exchange(is_raised, false); }) && !stop.stop_requested();
}

bool PeerWatches::is_asked(const RequestContext& context) {
  // With a selector or a name, the request may have been authorized for some pods only.
  return context.info.verb == "watch" && context.request().path() == "/api/v1/pods" &&
         !context.query.has("fieldSelector") && !context.query.has("labelSelector") &&
         context.request().headers.get("Accept") == client::kPeerSetsType;
}

void PeerWatches::serve(RequestContext& context) {
  if (const Status opened = open(context); !opened.ok()) context.fail(opened);
}

Status PeerWatches::open(RequestContext& context) {
  // A server that has fallen behind the others must not take a node back to older members.
  for (const api::ResourceInfo* resource : sources_of_peers()) {
    TRY((caches_->options().sole_writer ? caches_->recent(*resource) : caches_->current(*resource)).status());
  }
  const client::PeerDigests known = client::asked_peer_sets(context.request());
  Watch watch{.exchange = context.exchange(), .ends_at = clock_->monotonic() + kPeerWatchLifetime};
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return Status::unavailable("the server is shutting down");
  if (!thread_.joinable()) thread_ = named_thread("peer-sets", [this](const std::stop_token& stop) { run(stop); });
  if (!index_) index_.emplace(caches_);
  signal_->raise();
  for (const auto& [key, digest] : known) {
    TRY_ASSIGN(watch.sets.emplace_back(), index_->find(key));
  }
  context.start_stream(200, client::kPeerSetsType);
  watch.exchange->on_closed([audited = context.audit, slot = context.watch_slot] {});  // Both last until then.
  for (const auto& set : watch.sets) {
    if (set->digest != known.at(set->text)) watch.exchange->write(set->whole_line());
  }
  watches_.push_back(std::move(watch));
  return {};
}

void PeerWatches::run(const std::stop_token& stop) {
  Duration next_heartbeat{};
  std::unique_ptr<Clock::Timer> timer;
  while (signal_->wait(stop)) {
    std::unique_lock lock(mutex_);
    if (!index_) continue;
    const bool is_heartbeat = clock_->monotonic() >= next_heartbeat;
    if (is_heartbeat) {
      next_heartbeat = clock_->monotonic() + kPeerHeartbeat;
      timer = clock_->call_after(kPeerHeartbeat, [signal = signal_] { signal->raise(); });
    }
    const Result<size_t> sent = publish(is_heartbeat);
    if (!sent.ok()) log::warning("Ending the watches of peer sets", {{"error", sent.status()}});
    if (!sent.ok() || (is_heartbeat && watches_.empty())) end_all();
    // Passing over a watch costs a small part of sending to it.
    constexpr size_t kPassesPerMessage = 8;
    const Duration pause = pause_after_sending(std::max(sent.ok() ? *sent : 0, watches_.size() / kPassesPerMessage));
    lock.unlock();
    if (pause > Duration::zero()) clock_->sleep_for(pause, stop);
  }
}

Result<size_t> PeerWatches::publish(bool is_heartbeat) {
  static const SharedBytes empty_line = share("\n");
  for (const api::ResourceInfo* resource : sources_of_peers()) {
    TRY_ASSIGN(const auto cache, caches_->of(*resource));
    cache->on_next_change([signal = signal_] { signal->raise(); });
  }
  if (is_heartbeat) index_->drop_unused();
  TRY(index_->publish());
  const Duration now = clock_->monotonic();
  size_t sent = 0;
  for (auto watch = watches_.begin(); watch != watches_.end();) {
    net::Exchange& exchange = *watch->exchange;
    size_t unread = is_heartbeat ? exchange.write(empty_line) : 0;
    for (const auto& set : watch->sets) {
      if (set->update) unread = exchange.write(set->update);
    }
    sent += unread > 0 ? 1 : 0;
    const bool is_over = exchange.closed() || unread > kMaxUnreadPeerBytes || now >= watch->ends_at;
    if (is_over) exchange.finish();
    watch = is_over ? watches_.erase(watch) : std::next(watch);
  }
  return sent;
}

void PeerWatches::end_all() {
  for (const Watch& watch : std::exchange(watches_, {})) watch.exchange->finish();
  index_.reset();
}

void PeerWatches::stop() {
  std::jthread ended;  // joined after the lock is released
  const std::lock_guard lock(mutex_);
  is_stopped_ = true;
  end_all();
  ended = std::move(thread_);
}

}  // namespace trireme::apiserver
