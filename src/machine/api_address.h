#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/client.h"
#include "client/informer_factory.h"
#include "settings/settings.h"

namespace trireme::machine {

/// The servers' virtual address. It is the load balancer address of the service kube-system/trireme-api, whose
/// endpoints are the running servers, so one of their nodes announces it (proxy/announcer.h) and passes connections to
/// its own server. Used by one thread at a time.
class ApiAddress {
 public:
  struct Server {
    std::string node_name;
    std::string address;  ///< The advertised one.
    uint16_t port = 0;
    std::string authority_file;
  };

  /// With an empty `address` the server only withdraws from the service. `wake` is called when `reconcile` has work.
  ApiAddress(std::string address, client::Client admin, std::function<void()> wake, std::shared_ptr<Clock> clock);

  /// Adds `own` to the endpoints, and removes the servers that default/kubernetes no longer has. Conflict if the
  /// cluster does not have the address yet, and a machine outside it answers there.
  Status reconcile(const Server& own);

 private:
  Status keep_service(const Server& own);
  Status withdraw(const Server& own);
  Status keep_endpoints(const Server& own);

  const std::string address_;
  client::Client admin_;
  const std::shared_ptr<Clock> clock_;
  bool has_claimed_ = false;  ///< The service has had `address_` since this start.
  client::InformerFactory informers_;
};

/// Conflict if the server would found a cluster while another machine answers at its api-address. A service stores that
/// verdict, because one of its many restarts would meet the other cluster during a failover.
Status check_may_found_cluster(const settings::Settings& settings);

}  // namespace trireme::machine
