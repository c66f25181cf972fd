#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <thread>

#include "base/clock.h"
#include "base/task_pool.h"
#include "dialback/protocol.h"
#include "net/transport.h"

namespace trireme::dialback {

/// A node's end: listens for calls, and joins a new connection to the API's port with each call's target.
class Agent {
 public:
  struct Options {
    std::string node_name;
    std::shared_ptr<net::Transport> calls;  ///< To an API server, as the node.
    /// A transport whose connections can be upgraded, as the node or as a server. Called from any thread.
    std::function<Result<std::shared_ptr<net::Transport>>()> answers;
    /// Where a call leads on this machine. Forbidden unless that is the kubelet or a pod. Called from any thread.
    std::function<Result<Target>(const Target& asked)> locate;
  };

  Agent(Options options, std::shared_ptr<Clock> clock);
  /// Ends all connections.
  ~Agent();
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

 private:
  void run(const std::stop_token& stop);
  /// Returns when the stream has ended. NotFound if the server has no dial-back.
  Status listen(const std::stop_token& stop);
  void take(const Call& call, const std::stop_token& stop);
  Status answer(const Call& call, const std::stop_token& stop) const;

  const Options options_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::set<std::string> tickets_;  ///< Of the calls that are being answered, which servers repeat meanwhile.
  TaskPool tasks_{TaskPool::kUnlimited, "dial-back"};
  std::jthread thread_;
};

}  // namespace trireme::dialback
