#pragma once

#include <memory>

#include "store/store.h"

namespace trireme::controlplane {

/// `inner`, an etcd, which takes up to ten seconds to say that it has lost its quorum or cannot be reached: after one
/// such failure calls fail at once, with ServiceUnavailable and the reason, until a thread of this store's has seen it
/// answer again. Watches go on all the time. A write that a full etcd refuses is no such failure.
std::shared_ptr<store::Store> quick_to_refuse(std::shared_ptr<store::Store> inner);

}  // namespace trireme::controlplane
