#pragma once

#include <stop_token>

#include "base/clock.h"
#include "base/result.h"
#include "store/store.h"

namespace trireme::apiserver {

/// Writes the built-in objects again that an earlier release has encoded differently, page by page, and returns how
/// many. A marker in the store makes this happen once for each API level; an interrupted pass is repeated.
/// Only for a store that no other server uses, because a newer server's fields would be lost.
Result<int64_t> reencode_objects(store::Store& store, Clock& clock, const std::stop_token& stop);

/// Sets that marker in a store that has no objects yet.
Status mark_if_empty(store::Store& store);

}  // namespace trireme::apiserver
