#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/ip_address.h"
#include "base/result.h"
#include "client/client.h"

namespace trireme::ingress {

struct IngressOptions {
  std::string folder;   ///< Of nginx's configuration, certificates and log.
  std::string address;  ///< To listen on; empty: all.
  int http_port = 80;
  int https_port = 443;
  int max_rules = 5000;                      ///< Hosts, paths and certificates of one Ingress.
  std::vector<std::string> published;        ///< Addresses for the Ingresses' status.
  std::vector<std::string> resolvers;        ///< For the hosts of auth-url; empty: those of /etc/resolv.conf.
  std::vector<std::string> trusted_proxies;  ///< CIDR ranges whose X-Forwarded-For and -Proto are believed.
  /// With these two, pods are called from the address of this node's bridge (api/ingress_source.h).
  std::string node_name;
  std::vector<IpPrefix> pod_networks;
  Duration settle = std::chrono::milliseconds(100);   ///< Changes within this time are taken together.
  Duration secret_refresh = std::chrono::minutes(1);  ///< Secrets are read again this often, while there are any.
};

struct IngressDeps {
  std::shared_ptr<client::RawClient> client;  ///< As a user with the role system:trireme-ingress.
  std::shared_ptr<Clock> clock;
  /// Gives the bridge this address. Needed with `IngressOptions::pod_networks`.
  std::function<Status(const IpPrefix& address)> assign_source = {};
};

/// Serves Ingresses of the class "trireme" with an nginx of its own. Makes the class where there is none of that name:
/// the default class, unless another is.
class IngressController {
 public:
  /// NotFound when nginx is not installed. Returns when the informers and nginx have been started.
  static Result<std::unique_ptr<IngressController>> start(IngressOptions options, IngressDeps deps);
  /// Stops nginx, too, unless `leave_running` was called.
  virtual ~IngressController() = default;

  /// nginx will outlive the controller and serve its last configuration, until the next controller takes it over.
  virtual void leave_running() = 0;
  /// This node's addresses have changed: they take the place of `published`. Thread-safe.
  virtual void set_published(std::vector<std::string> addresses) = 0;
  /// Fails if nginx has ended and does not come back. Thread-safe.
  virtual Status check() const = 0;
  /// How often nginx took a new configuration over.
  virtual int reloads() const = 0;
};

}  // namespace trireme::ingress
