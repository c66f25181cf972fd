#include "dialback/listeners.h"

#include <utility>
#include <vector>

namespace trireme::dialback {
namespace {

constexpr size_t kStreamsPerNode = 2;
constexpr size_t kMaxUnreadCallBytes = 128 << 10;

}  // namespace

bool Listeners::add(const std::string& node, const std::shared_ptr<net::Exchange>& exchange) {
  std::unique_lock lock(mutex_);
  if (is_closed_) return false;
  lock.unlock();
  exchange->start(200, {{"Content-Type", "application/jsonl"}});
  std::shared_ptr<net::Exchange> ended;
  lock.lock();
  if (is_closed_) {
    ended = exchange;
  } else {
    streams_.emplace(node, exchange);
    if (streams_.count(node) > kStreamsPerNode) ended = streams_.extract(streams_.lower_bound(node)).mapped();
  }
  lock.unlock();
  if (ended) ended->finish();
  exchange->on_closed([weak = weak_from_this(), node, closed = exchange.get()] {
    if (const auto self = weak.lock()) self->remove(node, closed);
  });
  return true;
}

void Listeners::remove(const std::string& node, const net::Exchange* exchange) {
  std::shared_ptr<net::Exchange> removed;  // destroyed after the lock is released
  const std::lock_guard lock(mutex_);
  for (auto [stream, end] = streams_.equal_range(node); stream != end; ++stream) {
    if (stream->second.get() != exchange) continue;
    removed = std::move(streams_.extract(stream).mapped());
    return;
  }
}

bool Listeners::send(const std::string& node, std::string line) {
  std::vector<std::shared_ptr<net::Exchange>> own;
  {
    const std::lock_guard lock(mutex_);
    for (auto [stream, end] = streams_.equal_range(node); stream != end; ++stream) own.push_back(stream->second);
  }
  const SharedBytes bytes = share(std::move(line));
  for (const auto& exchange : own) {
    if (exchange->write(bytes) > kMaxUnreadCallBytes) exchange->abort();
  }
  return !own.empty();
}

void Listeners::close() {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  const auto streams = std::exchange(streams_, {});
  lock.unlock();
  for (const auto& [node, exchange] : streams) exchange->finish();
}

}  // namespace trireme::dialback
