#include "process/leadership.h"

#include <fmt/format.h>

#include <cstdlib>

#include "api/names.h"
#include "base/host_name.h"
#include "base/log.h"
#include "base/metrics.h"
#include "client/event_recorder.h"
#include "process/connect.h"

namespace trireme::process {
namespace {

// What jitter may add to a retry.
constexpr double kJitter = 1.2;

std::string identity() {
  return fmt::format("{}_{:08x}{:08x}", host_name(), api::system_random(), api::system_random());
}

}  // namespace

void add_leadership_flags(FlagSet& flags, Leadership& leadership, std::string component) {
  leadership.options.name = std::move(component);
  flags.add("leader-elect", &leadership.elect, "work only while holding a lease, so that several may run")
      .in_configz("Generic.LeaderElection.LeaderElect");
  flags
      .add("leader-elect-lease-duration", &leadership.options.lease_duration,
           "time after which others may take over a lease that is not renewed")
      .in_configz("Generic.LeaderElection.LeaseDuration");
  flags
      .add("leader-elect-renew-deadline", &leadership.options.renew_deadline,
           "time without renewing after which the leader ends")
      .in_configz("Generic.LeaderElection.RenewDeadline");
  flags.add("leader-elect-retry-period", &leadership.options.retry_period, "time between tries")
      .in_configz("Generic.LeaderElection.RetryPeriod");
  flags.add("leader-elect-resource-lock", &leadership.resource_lock, "kind of the lock; only leases")
      .in_configz("Generic.LeaderElection.ResourceLock");
  flags.add("leader-elect-resource-name", &leadership.options.name, "name of the lease")
      .in_configz("Generic.LeaderElection.ResourceName");
  flags.add("leader-elect-resource-namespace", &leadership.options.ns, "namespace of the lease")
      .in_configz("Generic.LeaderElection.ResourceNamespace");
}

std::pair<std::string, std::function<Status()>> leading_check() {
  return {"leaderElection", [] { return Status(); }};
}

void end_at_once() {
  log::error("Ending at once, since another process may lead now");
  std::_Exit(1);
}

Status check(const Leadership& leadership) {
  if (!leadership.elect) return {};
  const client::LeaderElectionOptions& options = leadership.options;
  if (leadership.resource_lock != "leases") {
    return Status::bad_request(
        fmt::format("flag --leader-elect-resource-lock: \"{}\" is not leases", leadership.resource_lock));
  }
  if (options.name.empty() || options.ns.empty()) {
    return Status::bad_request("flags --leader-elect-resource-name and -namespace may not be empty");
  }
  if (options.retry_period <= Duration::zero()) {
    return Status::bad_request("flag --leader-elect-retry-period must be greater than zero");
  }
  if (static_cast<double>(options.renew_deadline.count()) <=
      kJitter * static_cast<double>(options.retry_period.count())) {
    return Status::bad_request("flag --leader-elect-renew-deadline must be greater than 1.2 retry periods");
  }
  if (options.lease_duration < std::chrono::seconds(1)) {
    return Status::bad_request("flag --leader-elect-lease-duration must be at least a second");
  }
  if (options.lease_duration <= options.renew_deadline) {
    return Status::bad_request("flag --leader-elect-lease-duration must be greater than the renew deadline");
  }
  return {};
}

Status run_as_leader(const Leadership& leadership, const std::shared_ptr<client::RawClient>& client,
                     const std::shared_ptr<Clock>& clock, std::stop_token stop,
                     const std::function<Status(std::stop_token)>& work, const std::function<void()>& on_lost) {
  if (!leadership.elect) return work(std::move(stop));
  client::LeaderElectionOptions options = leadership.options;
  if (options.identity.empty()) options.identity = identity();
  client::EventBroadcaster broadcaster(client::Client(client), clock);
  client::EventRecorder events = broadcaster.recorder(client->user_agent());
  api::corev1::ObjectReference lease;
  lease.kind = "Lease";
  lease.api_version = "coordination.k8s.io/v1";
  lease.namespace_ = options.ns;
  lease.name = options.name;

  Status worked;
  client::LeaderElector elector(client::Client(client), clock, options);
  const auto lead = [&](std::stop_token token) {
    events.normal(lease, "LeaderElection", options.identity + " became leader");
    worked = work(std::move(token));
  };
  const Status led = elector.run(std::move(stop), lead, on_lost);
  return led.ok() ? worked : led;
}

Result<std::shared_ptr<client::RawClient>> connect_for_election(const Leadership& leadership,
                                                                const std::string& kubeconfig,
                                                                const std::string& user_agent) {
  return connect_by_kubeconfig(kubeconfig, user_agent, leadership.options.renew_deadline / 2);
}

std::string leader_metrics(const Leadership& leadership, bool leads) {
  constexpr std::string_view kName = "leader_election_master_status";
  std::string out;
  if (!leadership.elect) return out;
  metrics::print_head(out, kName, "gauge", "Whether this process holds the lease of that name: 1 if it does, else 0.");
  return out + fmt::format("{}{} {}\n", kName, metrics::label_text({"name"}, {leadership.options.name}), leads ? 1 : 0);
}

}  // namespace trireme::process
