#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>

#include "health/supervisor.h"
#include "node/trial_socket.h"

namespace trireme::machine {

/// The part "pods": it decides when a node's trial runs, and has its last result. A trial runs on request, when the
/// node's own pods do not show that pods start, and again after each failure. Thread-safe.
class PodTrials {
 public:
  struct Node {
    std::function<node::TrialResult(node::TrialDepth, const std::stop_token&)> try_pod;
    /// Whether the runtime answers and the node is ready. Otherwise another part has the problem.
    std::function<bool()> is_up;
    std::function<bool()> shows_that_pods_start;
  };

  /// Adds the part, which needs the part "node". The parts must have been stopped before this object is destroyed.
  PodTrials(health::Supervisor& parts, Node node, Clock& clock);

  /// Runs a trial, after the one that is under way.
  node::TrialResult run(node::TrialDepth depth, const std::stop_token& stop);

 private:
  health::Outcome reconcile(const std::stop_token& stop);
  void check();

  health::Supervisor& parts_;
  const Node node_;
  Clock& clock_;
  std::mutex running_;  ///< Held during a trial, and taken before `mutex_`.
  std::mutex mutex_;
  node::TrialResult last_;
  node::TrialDepth last_depth_ = node::TrialDepth::kStart;
  std::optional<Duration> last_time_;  ///< Monotonic.
  bool is_due_ = false;
};

}  // namespace trireme::machine
