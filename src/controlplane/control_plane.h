#pragma once

#include <map>
#include <memory>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "client/client.h"
#include "controlplane/settings.h"
#include "health/supervisor.h"
#include "net/transport.h"
#include "pki/pki.h"

namespace trireme::controlplane {

/// API server, controllers and scheduler in this process.
class ControlPlane {
 public:
  /// More paths of the API server, whose handlers do their own authorization.
  using Routes = std::map<std::string, std::shared_ptr<apiserver::PathHandler>>;

  /// Opens the store and serves; returns when requests are answered. `parts`, unless null, gets the part that takes
  /// snapshots, and its metrics are served; it must be stopped before the control plane, and outlive it.
  static Result<std::unique_ptr<ControlPlane>> start(ServerSettings settings, pki::Pki& pki,
                                                     std::shared_ptr<Clock> clock, health::Supervisor* parts = nullptr,
                                                     const Routes& routes = {});
  virtual ~ControlPlane() = default;

  /// From now on others reach the API server by `address`: the service default/kubernetes leads there.
  virtual Status advertise(const std::string& address) = 0;
  /// The port it listens on.
  virtual uint16_t port() const = 0;
  /// Calls of a component in this process that proves itself as a client certificate's subject would.
  virtual std::shared_ptr<net::Transport> transport(std::string common_name,
                                                    std::vector<std::string> organizations = {}) = 0;
  /// A transport over the network to this server, as a server. Unlike those above, it can upgrade connections.
  virtual Result<std::shared_ptr<net::Transport>> connect_to_self() = 0;
  /// A client in this process with all rights.
  virtual client::Client admin() = 0;
  /// Commits a write to the store that changes no object.
  virtual Status try_commit() = 0;
  /// See ServedApi::check_objects.
  virtual Status check_objects() = 0;
  /// Renews the certificates that expire soon or lack an address of `machine`; later connections use them.
  virtual Status renew_certificates(pki::Pki& pki, const config::Machine& machine) = 0;
  /// These return when the component works; Timeout when `stop` was requested before that.
  virtual Status start_controllers(std::stop_token stop = {}) = 0;
  virtual Status start_scheduler(std::stop_token stop = {}) = 0;
  /// The checks of their parts: the component still has its rights, and some server leads it.
  virtual health::Outcome check_controllers(const std::stop_token& stop) = 0;
  virtual health::Outcome check_scheduler(const std::stop_token& stop) = 0;
  /// Components first, then the server, then the store.
  virtual void stop() = 0;
};

}  // namespace trireme::controlplane
