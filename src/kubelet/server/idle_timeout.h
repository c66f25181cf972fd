#pragma once

#include <memory>

#include "base/clock.h"
#include "net/http.h"

namespace trireme::kubelet {

/// `exchange`, which is aborted when no byte has passed in either direction for `timeout`. Zero: never.
std::shared_ptr<net::Exchange> with_idle_timeout(std::shared_ptr<net::Exchange> exchange, std::shared_ptr<Clock> clock,
                                                 Duration timeout);

}  // namespace trireme::kubelet
