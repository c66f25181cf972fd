#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>

#include "apiserver/api_server.h"
#include "client/informer_factory.h"
#include "health/supervisor.h"
#include "linux/process.h"
#include "settings/settings.h"
#include "upgrade/record.h"

namespace trireme::upgrade {

/// GET returns a server's Report, and POST gives it an Order. Only for system:masters.
inline constexpr std::string_view kUpgradePath = "/trireme/upgrade";

/// The part "upgrade" of a running machine. It starts `trireme upgrade` as a process of its own, which outlives the
/// restart: for an order of the cluster, if the machine allows that, and to finish an upgrade that was interrupted.
class Agent {
 public:
  /// Both must outlive the object, and the parts must have been stopped before it is destroyed.
  Agent(const settings::Settings& settings, health::Supervisor& parts) : settings_(settings), parts_(parts) {}

  /// On a server: the handler of kUpgradePath and of the shelf. It does its own authorization.
  std::shared_ptr<apiserver::PathHandler> route();
  void add_part();
  /// On a joined node, which gets its orders and reports through annotations of its Node.
  void add_node_part(const std::shared_ptr<net::Transport>& transport, std::shared_ptr<Clock> clock);

 private:
  Result<std::string> answer(const apiserver::Call& call);
  void take(Order order);
  Report report() const;
  health::Outcome reconcile(const std::stop_token& stop);
  /// Returns the arguments of the `trireme upgrade` that is due; none if there is nothing to do.
  Result<std::vector<std::string>> next_command(const std::optional<Order>& order, const std::stop_token& stop);
  Status fetch(const Order& order, const std::stop_token& stop);
  Status publish();

  const settings::Settings& settings_;
  const config::Machine& machine_ = settings_.machine;
  health::Supervisor& parts_;
  std::mutex mutex_;
  std::optional<Order> order_;  ///< The last one that has come.
  std::optional<linux::ChildProcess> upgrader_;
  std::shared_ptr<client::RawClient> cluster_;  ///< Null on a server.
  std::optional<client::InformerFactory> informers_;
};

}  // namespace trireme::upgrade
