#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/node/node_lease.h"
#include "kubelet/node/node_status.h"

namespace trireme::kubelet {

/// Registers the node, renews its lease and reports its status: at once when something changes, else every five
/// minutes. The status and the lease each have a thread. Source: https://kubernetes.io/docs/reference/node/node-status/
class NodeAgent {
 public:
  NodeAgent(
      const KubeletOptions& options, std::string node_name, MachineInfo machine, std::vector<std::string> addresses,
      client::Client client, std::shared_ptr<cri::Runtime> runtime, std::shared_ptr<Clock> clock,
      client::EventRecorder* events, std::function<NodeReport()> report = [] { return NodeReport(); });
  ~NodeAgent() { stop(); }

  void start(uint16_t server_port);
  void stop();
  /// The `report` has changed: the status tells at once. Thread-safe.
  void report_now();
  /// Images have changed: list them again with the next status.
  void images_changed() { images_stale_ = true; }
  /// What the API server has of this node. When the cluster has given it up (only controllers write Unknown), the
  /// status is reported at once: it may have come back without noticing that it was away. So it is when somebody has
  /// changed what only the node can know; if it happens again soon, with the next regular look. Capacities that others
  /// have written become allocatable. Thread-safe.
  void observe(const api::corev1::Node& node);
  /// The node was deleted from the API, which is a trouble until `observe` is called again. Thread-safe.
  void observe_deletion();
  /// Whether the runtime can make pods' networks; the failure's message is upstream's. Well before it is known.
  /// Thread-safe.
  Status network() const;
  /// How long the runtime has left the agent's calls without an answer. Thread-safe.
  Duration runtime_silence() const;
  /// As Kubelet::check_ready. The message is that of the condition Ready, or the refusal.
  Status lasting_trouble() const;
  /// Whether this agent has reported the node and renewed its lease at least once. Thread-safe.
  bool has_renewed_lease() const { return has_reported_ && lease_.was_renewed(); }
  /// The status tells the new addresses at once.
  void set_addresses(std::vector<std::string> addresses);

 private:
  void run(std::stop_token stop);
  NodeFacts gather();
  Status register_node(const NodeFacts& facts);
  /// Writes the labels and annotations that the Node lacked at the registration, unless that has succeeded before,
  /// and the labels of the platform if a client has changed them.
  Status write_metadata();
  /// Gathers the facts, and reports them or registers the node. With `is_conditional`, a report fails with Conflict if
  /// the node has a version that the agent has not seen.
  Status synchronize(bool is_conditional);
  /// Reads the node after a Conflict, and reports without a precondition, so that other writers cannot starve the
  /// report.
  Status resolve_conflict();
  /// `resource_version` is the precondition, unless it is empty.
  Status report(const NodeFacts& facts, bool force, const std::string& resource_version = {});
  void accept(api::corev1::Node node);
  /// Records the node's version and its outage, and returns whether it shows one. Called with `mutex_` locked.
  bool note_version(const api::corev1::Node& node);
  void note_trouble(const Status& heartbeat);
  void announce(const api::corev1::NodeStatus& before, const api::corev1::NodeStatus& after);

  const KubeletOptions& options_;
  const std::string name_;
  const MachineInfo machine_;
  client::Client client_;
  const std::shared_ptr<cri::Runtime> runtime_;
  const std::shared_ptr<Clock> clock_;
  client::EventRecorder* const events_;
  const std::function<NodeReport()> report_;  ///< Called on any thread.
  uint16_t port_ = 0;

  mutable std::mutex mutex_;
  std::vector<std::string> addresses_;
  Status network_;
  bool is_deleted_ = false;
  bool lacks_platform_ = false;  ///< The Node's label of the operating system or of the architecture is wrong.
  Status trouble_;
  Duration trouble_since_{};
  std::optional<Duration> unanswered_since_;  ///< The first call to the runtime after its last answer.
  std::stop_source nap_;                      ///< Ends the wait before the next look.
  bool overdue_ = false;                      ///< Report although nothing has changed here: the API has something else.
  api::Map<Quantity> extended_;               ///< Capacities that are not this node's own.
  std::set<std::string> unfounded_;           ///< Allocatable, and no capacity any more.
  std::optional<api::corev1::NodeStatus> accepted_;  ///< What the API answered to the last report.
  std::optional<Duration> corrected_at_;             ///< When it last had something else of the machine.
  std::optional<api::Time> last_outage_;             ///< When a controller last set Ready to Unknown.
  /// The conditions of that outage, until the next report takes them as the ones from which it makes its transitions.
  std::vector<api::corev1::NodeCondition> outage_conditions_;
  /// The last version of the node that the agent has seen. A report names it, because a report that the network has
  /// delayed would otherwise end an outage with the transition times from before that outage.
  std::string resource_version_;

  std::atomic<bool> has_reported_ = false;
  NodeLease lease_{name_, client_, clock_};

  // The status thread's own:
  bool registered_ = false;
  std::string metadata_patch_;
  std::optional<std::vector<cri::RuntimeCondition>> runtime_conditions_;  ///< The last answer, while it counts.
  api::corev1::NodeStatus reported_;
  Duration reported_at_{};
  Duration images_at_{};
  cri::VersionInfo version_;
  std::vector<cri::Image> images_;
  std::atomic<bool> images_stale_ = true;
  std::jthread thread_;
  std::jthread lease_thread_;
};

}  // namespace trireme::kubelet
