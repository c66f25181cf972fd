#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/containerd.h"
#include "node/settings.h"

namespace trireme::node {

/// A node's container runtime: the containerd that it starts, or the one that its settings name. Used by one thread at
/// a time.
class Runtime {
 public:
  explicit Runtime(std::shared_ptr<Clock> clock) : clock_(std::move(clock)) {}

  /// Returns when the node's own containerd accepts connections. Another call tries again after a failure, and restarts
  /// containerd if the folder of the network's configuration is another.
  Status prepare(const NodeSettings& node, const std::stop_token& stop = {});
  /// Fails if the node's own containerd has ended and does not come back, or if a program of it was removed.
  /// Thread-safe once `prepare` has succeeded.
  Status check(const std::stop_token& stop) const;
  /// Empty before `prepare` has succeeded.
  const std::string& endpoint() const { return endpoint_; }
  /// Leaves containerd running for the next process, which takes it over.
  void release() { containerd_.reset(); }
  /// With `remove_pods`, removes all pods and ends the node's own containerd. Without, ends it only if it has no
  /// container, because containerd reads the containers' output and records their exit codes. May be called twice.
  void stop(bool remove_pods);

 private:
  const std::shared_ptr<Clock> clock_;
  std::unique_ptr<Containerd> containerd_;
  std::string endpoint_;
  std::string cni_config_folder_;
  std::vector<std::string> programs_;  ///< Those that were installed at the start.
};

}  // namespace trireme::node
