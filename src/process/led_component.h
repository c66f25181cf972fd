#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "client/client.h"
#include "process/component_server.h"
#include "process/connect.h"
#include "process/leadership.h"
#include "process/stop_signals.h"

namespace trireme::process {

/// A component of the control plane in a process of its own, of which several may run: one works, the others wait.
struct LedComponent {
  std::string name;  ///< "kube-scheduler": of the certificate, the lease and the user agent.
  std::string kubeconfig;
  Leadership leadership;
  ServingOptions serving;
  std::function<std::string()> configz;
};

/// What a component works with while it leads.
struct Term {
  std::shared_ptr<client::RawClient> client;
  std::shared_ptr<const client::LeaderGuard> guard;  ///< Null without an election.
  std::shared_ptr<Clock> clock;
  api::Level level;  ///< The API server's.
};

/// Serves health, metrics and configuration, and works while this process leads. `make` gets the Term
/// and returns a pointer to what works: it has start(stop_token), stop() and metrics(). Ends with the process when
/// leadership is lost.
template <typename Make>
Status run_led_component(const LedComponent& component, std::stop_token stop, Make make) {
  Leadership leadership = component.leadership;
  TRY(check(leadership));
  TRY_ASSIGN(const auto raw, connect_by_kubeconfig(component.kubeconfig, component.name));
  TRY_ASSIGN(const auto election, connect_for_election(leadership, component.kubeconfig, component.name));
  const std::shared_ptr<Clock> clock = real_clock();
  std::shared_ptr<client::RawClient> work_client = raw;
  if (leadership.elect) {
    leadership.options.guard = std::make_shared<client::LeaderGuard>(clock);
    TRY_ASSIGN(work_client, connect_as_leader(component.kubeconfig, component.name, leadership.options.guard));
  }
  TRY_ASSIGN(const auto server,
             serve_component(component.serving, {component.name, {leading_check()}, component.configz}, raw, clock));
  const ShownMetrics waiting(server.get(), [&] { return leader_metrics(leadership, false); });
  const auto work = [&](std::stop_token leading) -> Status {
    TRY_ASSIGN(const api::Level level, wait_for_level(*raw, *clock, leading));
    const auto working = make(Term{work_client, leadership.options.guard, clock, level});
    const ShownMetrics shown(server.get(), [&] { return leader_metrics(leadership, true) + working->metrics(); });
    TRY(working->start(leading));
    wait_for_stop(std::move(leading));
    working->stop();
    return {};
  };
  return run_as_leader(leadership, election, clock, std::move(stop), work, end_at_once);
}

}  // namespace trireme::process
