#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "client/event_recorder.h"
#include "health/supervisor.h"

/// How the problems of all machines meet in the API. A server keeps its own in a Lease of kube-system, which expires if
/// the server is lost. A joined node, which may write no such object, keeps them in an annotation of its Node. Both
/// exist only while the machine has a problem, so a healthy cluster pays nothing.
namespace trireme::health {

/// On the Lease or the Node: a label with the value "true", and an annotation with `encode_problems`.
inline constexpr const char* kProblemsKey = "trireme.io/problems";

/// The problems that all machines have published. What `client` may not list is left out.
std::vector<Problem> published_problems(client::Client client, WallTime now);

/// Deletes the reports of all servers but `remaining`. A server that was removed after its loss cannot withdraw its
/// own.
Status withdraw_other_reports(client::Client client, const std::vector<std::string>& remaining);

/// `trireme_machine_problem` for each problem, as Prometheus text.
std::string problem_metrics(const std::vector<Problem>& problems);

/// Publishes the problems of one machine, and records an event when one begins or ends. Used by one thread at a time.
class Reporter {
 public:
  enum class Carrier : uint8_t { kLease, kNode };
  Reporter(Carrier carrier, std::string machine, client::Client client, std::shared_ptr<Clock> clock);

  /// The first call also removes what an earlier process has left. A server's report expires after three minutes.
  Status publish(const std::vector<Problem>& problems);
  /// Removes a server's Lease, for a server that stops.
  void withdraw();

 private:
  Status write_lease(const std::vector<Problem>& problems);
  Status write_node(const std::vector<Problem>& problems);
  void record_events(const std::vector<Problem>& problems);
  std::string lease_name() const;

  const Carrier carrier_;
  const std::string machine_;
  client::Client client_;
  const std::shared_ptr<Clock> clock_;
  client::EventBroadcaster events_;
  std::vector<Problem> announced_;  ///< By events.
  bool has_lease_ = false;
};

}  // namespace trireme::health
