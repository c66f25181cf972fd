#pragma once

#include <memory>
#include <thread>

#include "base/clock.h"
#include "base/status.h"
#include "net/transport.h"

namespace trireme::simulator {

inline constexpr int kMostFakeNodes = 5000;
Status check_fake_nodes(int count);

/// Runs hollow nodes in real time, until the thread is stopped. `transport` leads to an API server in this process.
/// Beside real nodes they are tainted, so that they take only pods that ask for them.
std::jthread run_fake_nodes(int count, bool beside_real_nodes, std::shared_ptr<net::Transport> transport,
                            std::shared_ptr<Clock> clock);

}  // namespace trireme::simulator
