#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "api/level.h"
#include "api/names.h"
#include "apiserver/admission/admission.h"
#include "apiserver/authn/authn.h"
#include "apiserver/authz/authz.h"
#include "apiserver/watch/caches.h"
#include "base/clock.h"
#include "base/result.h"
#include "net/http.h"
#include "net/transport.h"
#include "net/x509.h"
#include "store/store.h"

namespace trireme::apiserver {

namespace audit {
class Auditor;
}

/// Opens a transport to the kubelet of `node`, whose address is `base_url` ("https://10.0.0.5:10250").
using KubeletTransports =
    std::function<Result<std::unique_ptr<net::Transport>>(const std::string& node, const std::string& base_url)>;
/// Returns what connects to the pods of `node`.
using PodConnectors = std::function<net::Connector(const std::string& node)>;

struct Options {
  std::shared_ptr<store::Store> store;
  std::shared_ptr<Clock> clock;
  /// Shared with authenticators, authorizers and admission plugins that read objects; made from `store` when null.
  std::shared_ptr<Caches> caches;
  std::shared_ptr<authn::Authenticator> authenticator;  ///< Null: every caller is anonymous.
  std::shared_ptr<authz::Authorizer> authorizer;        ///< Null: everything is allowed.
  admission::Chain admission;
  std::shared_ptr<authn::TokenIssuer> token_issuer;  ///< Null: serviceaccounts/token is answered 501.
  bool anonymous = true;                             ///< Callers without credentials become system:anonymous, else 401.
  std::vector<std::string> anonymous_paths;          ///< If there are any, only these are open to them.
  std::shared_ptr<audit::Auditor> auditor;           ///< Null: there is no audit log.

  /// Requests from other processes that are executed at a time, shared among the priority levels. 0: any number.
  int seats = 0;

  size_t max_body_values = 250'000;   ///< In one request body, and in all large bodies that are decoded at a time.
  size_t max_streams_per_user = 250;  ///< Logs, exec, port forwarding and proxies; as many again to aggregated APIs.
  size_t max_watches_per_user = 10'000;
  size_t max_unsent_bytes = 64 << 20;          ///< Of one user's answers; beyond it that user gets no large ones.
  size_t max_connection_bytes_per_second = 0;  ///< Of upgraded connections to pods and services. 0: no limit.
  /// In lower case: the headers in which an authenticating proxy names a user. They are never passed on.
  std::vector<std::string> identity_headers;
  std::vector<std::string> identity_header_prefixes;
  std::string strict_transport_security;  ///< The value of that header; empty: none.
  /// Pages of pods, nodes and aggregated servers get an origin of their own in a browser, apart from the console's.
  bool sandbox_foreign_pages = false;
  Duration max_token_lifetime = Duration::zero();  ///< Of service account tokens. 0: no limit.
  bool extend_pod_tokens = true;                   ///< Whether pods' tokens stay valid after they are due for renewal.

  api::Level level;  ///< --emulated-version
  std::string service_cidr = "10.96.0.0/16";
  uint16_t first_node_port = 30000;
  uint16_t last_node_port = 32767;
  std::string advertise_address = "127.0.0.1";  ///< The endpoint of default/kubernetes; see ApiServer::advertise.
  uint16_t advertise_port = 6443;
  Duration event_ttl = std::chrono::hours(1);
  bool sole_writer = true;  ///< See CachesOptions.
  /// For uids, generated names, addresses of services and the ends of watches. Called from any worker thread.
  api::RandomSource random = api::system_random;

  /// With the server's client certificate. Null: logs, exec and the like are answered 501.
  KubeletTransports kubelet_transport;
  /// The kinds of a Node's addresses at which its kubelet is called, the preferred one first.
  std::vector<std::string> kubelet_address_types = {"InternalIP", "ExternalIP", "Hostname"};
  PodConnectors pod_connectors;  ///< Null: pods are dialled directly.
  /// The certificate by which extension API servers believe whom this server names as the user. Null: none.
  std::function<net::CertifiedKey()> front_proxy_identity;
};

/// A request that has been authenticated, on its way to a registered path.
struct Call {
  std::shared_ptr<net::Exchange> exchange;
  authn::UserInfo user;  ///< After impersonation.
  std::string audit_id;  ///< For the header Audit-ID of the requests that the handler makes on the user's behalf.
};

/// Serves a path of its own below the API server (the 2014 API, aggregated APIs). Called on worker threads.
class PathHandler {
 public:
  virtual ~PathHandler() = default;
  virtual void handle(Call call) = 0;
};

/// The whole API server as an HTTP handler: authentication, authorization, admission, registry, watch caches,
/// discovery. Thread-safe. Destruction ends watches and streams and waits for them.
class ApiServer : public net::Handler {
 public:
  /// Reads the store, and creates what every cluster has: the namespaces default, kube-system, kube-public and
  /// kube-node-lease, and the service default/kubernetes. Who deletes them finds them there again.
  static Result<std::unique_ptr<ApiServer>> create(Options options);

  /// The whole pipeline.
  void handle(std::shared_ptr<net::Exchange> exchange) override = 0;
  /// The pipeline from authorization on, for a user known already: how registered paths call the API. The exchange
  /// may be of the caller's own making (to translate answers and watches).
  virtual void dispatch(std::shared_ptr<net::Exchange> exchange, const authn::UserInfo& user) = 0;
  /// `dispatch` of one request whose answer is not a stream; blocks until it is complete.
  virtual net::Response call(net::Request request, const authn::UserInfo& user) = 0;

  /// Serves `path` and everything below it ("/api/v1beta1" also takes "/api/v1beta1/pods") by `handler`. With
  /// `authorize` the path is authorized as a non-resource URL first; without, the handler must see to that.
  /// The registration functions are called before serving starts.
  virtual void add_path(std::string path, std::shared_ptr<PathHandler> handler, bool authorize) = 0;
  /// A check of /livez and /readyz: OK, or what is wrong. Quick.
  virtual void add_check(std::string name, std::function<Status()> check) = 0;
  /// The same for /readyz alone, where a restart would not help.
  virtual void add_readiness_check(std::string name, std::function<Status()> check) = 0;
  /// componentstatuses shows "scheduler" or "controller-manager" as healthy while `runs_here()` is true; else the
  /// component's lease decides.
  virtual void add_component(const std::string& name, std::function<bool()> runs_here) = 0;
  /// Appends Prometheus text to /metrics.
  virtual void add_metrics(std::function<void(std::string& out)> collect) = 0;

  /// From now on clients reach this server by `address`: the service default/kubernetes and discovery say so.
  virtual Status advertise(const std::string& address) = 0;

  /// Creates the APIService objects of the groups that this server answers, and keeps them from then on.
  virtual Status register_groups() = 0;

  /// Creates the default flow schemas and priority levels that are missing, and resets those that ask for it.
  virtual Status keep_flow_objects() = 0;

  virtual api::Level level() const = 0;
  virtual Caches& caches() = 0;
  /// From now on /readyz fails; requests are still answered (graceful termination).
  virtual void begin_shutdown() = 0;
  /// Ends all watches in order, one after the other within `period`, so that their clients do not all reconnect at
  /// once. Later watches are answered 429.
  virtual void drain_watches(Duration period) = 0;
};

}  // namespace trireme::apiserver
