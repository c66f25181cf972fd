#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/clock.h"
#include "client/client.h"

namespace trireme::kubelet {

/// The node's heartbeat (KEP-589). It has its own loop, so that neither the container runtime nor a refused or slow
/// write to the Node can delay a renewal. Thread-safe.
class NodeLease {
 public:
  NodeLease(std::string node_name, client::Client client, std::shared_ptr<Clock> clock)
      : name_(std::move(node_name)), client_(std::move(client)), clock_(std::move(clock)) {}

  /// Waits for `set_owner`, then renews the lease every quarter of its duration until `stop`.
  void run(int32_t duration_seconds, const std::stop_token& stop);
  void set_owner(std::string node_uid);

  bool was_renewed() const { return was_renewed_; }
  Status last_attempt() const;

 private:
  Status renew(int32_t duration_seconds, const std::string& node_uid);

  const std::string name_;
  client::Client client_;
  const std::shared_ptr<Clock> clock_;
  std::atomic<bool> was_renewed_ = false;

  mutable std::mutex mutex_;  ///< Guards the members below.
  std::condition_variable_any owner_known_;
  std::optional<std::string> node_uid_;
  Status last_attempt_;
};

}  // namespace trireme::kubelet
