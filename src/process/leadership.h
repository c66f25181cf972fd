#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include "base/flags.h"
#include "client/client.h"
#include "client/leader_election.h"

namespace trireme::process {

/// The flags --leader-elect*, by upstream's names and with its defaults.
struct Leadership {
  bool elect = true;
  std::string resource_lock = "leases";
  client::LeaderElectionOptions options;
};

/// Binds the flags. `component` is the lease's default name: "kube-scheduler".
void add_leadership_flags(FlagSet& flags, Leadership& leadership, std::string component);

/// For /healthz of a process that ends when it no longer leads: always OK.
std::pair<std::string, std::function<Status()>> leading_check();
/// The `on_lost` of upstream's components: another process may lead already, and what is under way here must not write
/// any more. Whoever started this process starts it again.
void end_at_once();

/// BadRequest for durations that do not go together and for locks other than leases.
Status check(const Leadership& leadership);

/// Runs `work` when this process leads, or at once without election. `work` returns when the token it is given is
/// stopped: by `stop`, or because leadership was lost, which then is the Timeout that this returns. `on_lost` is called
/// first then, and had better end the process: `work` may take long to return, and another may lead already. The
/// identity is made of the host's name. Events tell who leads. `client`: see connect_for_election.
Status run_as_leader(const Leadership& leadership, const std::shared_ptr<client::RawClient>& client,
                     const std::shared_ptr<Clock>& clock, std::stop_token stop,
                     const std::function<Status(std::stop_token)>& work, const std::function<void()>& on_lost = {});

/// A client of the election's own, whose requests end in time for the renew deadline. `kubeconfig`: as for
/// connect_by_kubeconfig.
Result<std::shared_ptr<client::RawClient>> connect_for_election(const Leadership& leadership,
                                                                const std::string& kubeconfig,
                                                                const std::string& user_agent);

/// The metric leader_election_master_status of a process that leads, or waits to. Empty without election.
std::string leader_metrics(const Leadership& leadership, bool leads);

}  // namespace trireme::process
