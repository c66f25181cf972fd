#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/recent_failures.h"
#include "api/runs.h"
#include "explain/node_checks.h"

namespace trireme::explain {

/// The failures that components have recorded, each source fetched once. They are those of all tenants, so **callers
/// must take each subject from an object that the user has read**. A source that does not answer has none.
class Evidence {
 public:
  using Failures = std::vector<api::RequestFailure>;
  struct Address {
    std::string ip;
    int64_t since = 0;  ///< Unix seconds. Earlier records belong to another pod.
  };

  Evidence(client::RawClient& helper, NodeChecks& checks) : helper_(helper), checks_(checks) {}

  /// Does nothing for null, for a node that is not ready, and beyond twenty nodes.
  void fetch(const api::corev1::Node* node);
  /// From the nodes that were fetched, newest first. `component` is "dns", "ingress", "memory", "policy" or "proxy".
  Failures of(const std::string& component, const std::string& subject) const;
  /// The ingress's failures at all ports of a backend.
  Failures of_backend(const std::string& ip) const;
  /// The proxy's refusals of all senders, whose addresses must not be shown.
  Failures refused_at(const std::string& ip) const;
  /// `workload` is an api::workload_key. The runs may be those of an earlier object with that name.
  std::vector<api::Run> runs_of(const std::string& workload) const;
  /// From when on the node has recorded runs; unset if it has not answered, or records none.
  api::Time recorded_since(const std::string& node) const;
  /// When the runtime made the pod's present sandbox, in Unix seconds; 0 if that is unknown.
  int64_t sandbox_start(const api::corev1::Pod& pod) const;
  Failures refusals_of(const api::corev1::Pod& pod);
  /// The addresses that the runtime of the pod's node reports, if that node was fetched. The pod's status is not used,
  /// because a user may be allowed to write it.
  std::vector<Address> addresses_of(const api::corev1::Pod& pod) const;

 private:
  void add(const std::string& component, const api::Value& list);

  client::RawClient& helper_;
  NodeChecks& checks_;
  std::set<std::string> nodes_;
  std::map<std::string, api::Time> recorded_since_;
  bool has_refusals_ = false;
  std::map<std::pair<std::string, std::string>, Failures> failures_;
  std::map<std::string, Failures> refused_by_target_;
  std::map<std::string, std::vector<api::Run>> runs_;
  std::map<std::string, std::vector<Address>> addresses_;  ///< By "node/namespace/pod".
  std::map<std::string, int64_t> sandbox_starts_;          ///< Likewise.
};

/// "3 times from TIME to TIME"
std::string occurrences(const api::RequestFailure& failure);
/// Counts `failure` as repetitions of `sum`.
void add_up(std::optional<api::RequestFailure>& sum, const api::RequestFailure& failure);
/// Whether the failure has repeated itself, and did so lately. A single one may be a program's test, or a rollout.
bool is_ongoing(const api::RequestFailure& failure, WallTime now);

}  // namespace trireme::explain
