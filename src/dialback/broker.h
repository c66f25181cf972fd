#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/task_pool.h"
#include "dialback/listeners.h"
#include "dialback/protocol.h"
#include "dialback/quota.h"
#include "net/client_connection.h"
#include "net/transport.h"

namespace trireme::dialback {

/// A server's end: issues tickets, and turns the nodes' answers into sockets. Thread-safe.
class Broker {
 public:
  /// The cluster's servers. Each function is called from any thread.
  struct Servers {
    std::function<std::string()> own_url;
    std::function<std::vector<std::string>()> other_urls;
    /// Verifies that server, and proves that this is one.
    std::function<Result<std::shared_ptr<net::Transport>>(const std::string& url)> connect;
  };
  /// The sender of a request. The caller of `serve` has authenticated it.
  struct Peer {
    std::string node;  ///< A node itself, or the one for which a server speaks.
    bool is_server = false;
  };
  static constexpr size_t kMaxCallsPerNode = 128;

  explicit Broker(Servers servers) : servers_(std::move(servers)) {}
  ~Broker() { stop(); }

  /// A non-blocking socket that leads to `target` on `node`. NotFound if the node could not connect to the target,
  /// Forbidden if it would not, and TooManyRequests while too many calls wait.
  Result<Descriptor> dial(const std::string& node, const Target& target, const net::Patience& patience);
  /// Answers a request of protocol.h, unless it fails. Does not block.
  Status serve(const std::shared_ptr<net::Exchange>& exchange, const Peer& peer);

  /// Sends the listening nodes to other servers. Open connections continue.
  void drain() { listeners_->close(); }
  /// Also ends the connections, and waits for their threads.
  void stop();

 private:
  struct Pending {
    std::string node;
    std::atomic<bool> is_delivered = false;  ///< The node listens at some server.
    std::optional<Result<Descriptor>> outcome;
    std::condition_variable_any changed;
  };

  Result<Descriptor> await(const Call& call, const std::shared_ptr<Pending>& pending, const net::Patience& patience);
  void relay(const Call& call, const std::shared_ptr<Pending>& pending);
  Status take_relayed(net::Exchange& exchange, const std::string& node);
  Status redeem(const std::shared_ptr<net::Exchange>& exchange, const std::string& node, const std::string& ticket);
  /// NotFound unless a call of this node waits with the ticket.
  Status settle(const std::string& node, const std::string& ticket, Result<Descriptor> outcome);
  Status forward(const std::shared_ptr<net::Exchange>& exchange, const std::string& node, const std::string& server);

  const Servers servers_;
  const std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
  const std::shared_ptr<Listeners> listeners_ = std::make_shared<Listeners>();
  Quota calls_{kMaxCallsPerNode, 2048};
  Quota relays_{4 * kMaxCallsPerNode, 1024};
  Quota connections_{512, 4096};
  std::mutex mutex_;  ///< Guards the next, and the outcomes.
  std::map<std::string, std::shared_ptr<Pending>> by_ticket_;
  std::stop_source stop_;
  TaskPool tasks_{TaskPool::kUnlimited, "dial-back"};
};

}  // namespace trireme::dialback
