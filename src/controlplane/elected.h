#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include "base/clock.h"
#include "base/result.h"
#include "client/client.h"
#include "client/leader_election.h"
#include "net/transport.h"

namespace trireme::controlplane {

/// A component of this process that works while the process leads, where other control planes use the same store. It
/// may lead, lose that, and lead again: the process goes on, since its API server serves all the time. Requests of
/// former terms fail before another process can lead.
class Elected {
 public:
  /// Starts the component for a term, which `client` is for. `guard` limits further clients to the term.
  using Start = std::function<Status(const std::shared_ptr<client::RawClient>& client,
                                     const std::shared_ptr<const client::LeaderGuard>& guard, std::stop_token stop)>;

  /// `name`: of the component, its lease and its user agent. `transport`: of the component's user. `end` is called
  /// after each `start`, when the term is over.
  Elected(std::string name, std::shared_ptr<net::Transport> transport, std::shared_ptr<Clock> clock, Start start,
          std::function<void()> end, client::LeaderElectionOptions options = {});
  ~Elected() { stop(); }

  /// Gives the lease up when the work has ended.
  void stop();

 private:
  void run(const std::stop_token& stop);

  const std::string name_;
  client::LeaderElectionOptions options_;
  const std::shared_ptr<net::Transport> transport_;
  const std::shared_ptr<Clock> clock_;
  const Start start_;
  const std::function<void()> end_;
  std::jthread thread_;
};

/// Fails if the lease of the component `name` can be read, and no process has renewed it for longer than a change of
/// leaders takes. Waits a few seconds if the lease looks old, because the leader's clock may be behind.
Status check_has_leader(client::Client client, const std::string& name, Clock& clock, const std::stop_token& stop);

}  // namespace trireme::controlplane
