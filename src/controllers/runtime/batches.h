#pragma once

#include <cstddef>
#include <functional>

#include "base/status.h"
#include "base/task_pool.h"

/// Many like calls in one pass. A controller starts no threads of its own: it passes ControllerContext::batch_pool.
namespace trireme::controllers {

struct BatchResult {
  size_t succeeded = 0;
  Status failure;  ///< Of the failed call with the lowest number; OK when all succeeded.
};

/// Calls `call(0)` … `call(count - 1)`, all of them, also after failures; what one throws is its failure. Several
/// run at a time on `pool`; with null they run one after the other on this thread.
BatchResult run_batch(size_t count, TaskPool* pool, const std::function<Status(size_t)>& call);

/// The same in batches of 1, 2, 4, …, that end with the first batch in which a call failed. A quota that refuses
/// thousands of pods costs a few requests then.
/// With `tolerated`, the batches continue until more calls than that have failed.
BatchResult slow_start(size_t count, TaskPool* pool, const std::function<Status(size_t)>& call, size_t tolerated = 0);

/// For pods that differ by their node or ordinal, so that the refusal of one says little about the next.
inline constexpr size_t kToleratedRefusals = 8;

}  // namespace trireme::controllers
