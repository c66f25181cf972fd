#include "controllers/runtime/batches.h"

#include <algorithm>
#include <atomic>
#include <vector>

#include "controllers/runtime/attempt.h"

namespace trireme::controllers {

BatchResult run_batch(size_t count, TaskPool* pool, const std::function<Status(size_t)>& call) {
  // Writes that wait together are committed together, so a few threads gain much, and more gain little.
  constexpr size_t kThreads = 16;
  std::vector<Status> statuses(count);
  if (pool != nullptr && count > 1) {
    std::atomic<size_t> next{0};
    // A pool's thread does not catch what the call throws.
    const auto work = [&] {
      for (size_t i = next++; i < count; i = next++) statuses[i] = attempt([&] { return call(i); });
    };
    TaskGroup others(*pool);
    for (size_t i = 1; i < std::min(count, kThreads); ++i) others.post(work);
    work();
  } else {
    for (size_t i = 0; i < count; ++i) statuses[i] = attempt([&] { return call(i); });
  }
  BatchResult result;
  for (Status& status : statuses) {
    if (status.ok()) {
      ++result.succeeded;
    } else if (result.failure.ok()) {
      result.failure = std::move(status);
    }
  }
  return result;
}

BatchResult slow_start(size_t count, TaskPool* pool, const std::function<Status(size_t)>& call, size_t tolerated) {
  BatchResult total;
  size_t begun = 0;
  for (size_t size = 1; begun < count && begun - total.succeeded <= tolerated; size *= 2) {
    const size_t now = std::min(size, count - begun);
    BatchResult batch = run_batch(now, pool, [&](size_t i) { return call(begun + i); });
    begun += now;
    total.succeeded += batch.succeeded;
    if (total.failure.ok()) total.failure = std::move(batch.failure);
  }
  return total;
}

}  // namespace trireme::controllers
