#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "apiserver/admission/configuration.h"
#include "apiserver/api_server.h"
#include "apiserver/authn/as_server.h"
#include "apiserver/authn/issuer_discovery.h"
#include "apiserver/authn/service_account.h"
#include "apiserver/authn/x509.h"
#include "base/clock.h"
#include "base/result.h"
#include "config/security_options.h"
#include "controlplane/store_layers.h"
#include "controlplane/web_console.h"
#include "net/server.h"
#include "net/tls.h"
#include "net/x509.h"
#include "store/store.h"

namespace trireme::controlplane {

class NodeDialer;

/// Whom an API server trusts, and by what it and its tokens are known. All of it can be replaced while it runs; the
/// files of `ApiSettings::tls` are read again by themselves.
struct ApiCredentials {
  apiserver::authn::Authorities authorities;  ///< Published for other servers.
  std::string token_signing_key_pem;
  std::vector<std::string> token_keys_pem;  ///< More keys whose tokens are accepted; a text may hold several.
  std::string kubelet_authority_pem;        ///< Of the kubelets' serving certificates.
  net::CertifiedKey kubelet_client;         ///< By which kubelets know this server.
  net::CertifiedKey front_proxy_client;     ///< By which extension API servers know it.
};

/// How an API server is set up: `trireme up` fills this from its data folder, kube-apiserver from upstream's flags.
struct ApiSettings {
  std::shared_ptr<store::Store> store;
  std::shared_ptr<store::Store> event_store;  ///< An etcd for events alone. Null: they are in `store`.
  StoreTraits store_traits;
  bool sole_writer = true;  ///< No other server writes to the store.

  std::string bind_address = "0.0.0.0";
  uint16_t port = 6443;           ///< 0: any free one.
  std::string advertise_address;  ///< By which others reach this server.
  net::TlsServerOptions tls;

  ApiCredentials credentials;
  apiserver::authn::ServiceAccountOptions tokens;  ///< Issuers and audiences; the rest is set here.
  std::string token_auth_file;
  bool anonymous = true;
  bool bootstrap_tokens = true;
  bool verify_kubelets = true;                     ///< False: any certificate of a kubelet is accepted.
  std::vector<std::string> kubelet_address_types;  ///< Empty: the default of apiserver::Options.
  bool serves_dial_back = false;                   ///< See docs/adr/0026-nodes-dial-back.md.
  bool is_on_node = true;                          ///< This machine is in the pod network.
  std::string own_node;                            ///< The node that this process runs; may be empty.
  bool nodes_run_network = true;  ///< Nodes get the rights that Trireme's overlay, proxy, DNS and policies need.
  std::vector<std::string> authorization = {"Node", "RBAC"};
  apiserver::admission::Flags admission;
  config::SecurityOptions security;
  std::shared_ptr<WebConsole> console;  ///< Null: the console is not served.
  WebConsole::Server for_console;       ///< Its file and description; the rest is set here.

  api::Level level;
  std::string service_cidr = "10.96.0.0/16";
  uint16_t first_node_port = 30000;
  uint16_t last_node_port = 32767;
  Duration event_ttl = std::chrono::hours(1);

  Duration compaction_interval = std::chrono::minutes(5);  ///< 0: this server does not compact the store.
  std::function<void()> at_interval;                       ///< Called by the background thread every few minutes.
};

/// An API server that answers on a port, and keeps what every cluster has: default roles, published authorities,
/// APIServices. Thread-safe after `start`.
class ServedApi {
 public:
  /// Returns when requests are answered. `prepare` may register paths, checks and metrics before that.
  static Result<std::unique_ptr<ServedApi>> start(ApiSettings settings, std::shared_ptr<Clock> clock,
                                                  const std::function<void(apiserver::ApiServer&)>& prepare = nullptr);
  ~ServedApi();

  uint16_t port() const { return listener_->port(); }
  /// From now on others reach the server by `address`: the service default/kubernetes leads there.
  Status advertise(const std::string& address);
  /// Counts from now on: for tokens, TLS, connections to kubelets, and what is published.
  Status replace_credentials(ApiCredentials credentials);
  /// Moves the encryption configuration `next_file` to the place of --encryption-provider-config, uses it, and begins
  /// to rewrite the objects. Conflict, with nothing changed, if it lacks a key that writes now.
  Status replace_encryption(const std::string& next_file);
  /// How the rewrite of the last `replace_encryption` has ended; nothing while it runs.
  std::optional<Status> rewrite_outcome();
  Status check_keys() const { return layers_->check_keys(); }
  /// Fails while a kind that is in use has a stored object that cannot be decoded, and is hidden from clients.
  Status check_objects() const;
  Status check_writes() const { return layers_->check_writes(); }
  Status try_commit() const { return layers_->try_commit(); }
  /// Calls of a component in this process that proves itself as a client certificate's subject would.
  std::shared_ptr<net::Transport> transport(std::string common_name, std::vector<std::string> organizations);
  /// A transport over the network to the API server at `url`, as a server.
  Result<std::shared_ptr<net::Transport>> connect_to_server(const std::string& url);
  /// Components without their roles would only be refused. Timeout when `stop` was requested first.
  Status wait_for_roles(const std::stop_token& stop);
  /// /readyz fails from now on, and the background work ends; requests are still answered.
  void begin_shutdown();

 private:
  ServedApi(ApiSettings settings, std::shared_ptr<Clock> clock)
      : settings_(std::move(settings)), clock_(std::move(clock)) {}
  Status listen(const std::function<void(apiserver::ApiServer&)>& prepare);
  Status create_server(uint16_t port);
  Status set_authentication(apiserver::Options& options);
  Result<std::shared_ptr<apiserver::authz::Authorizer>> authorizer();
  void create_dialer(apiserver::Options& options);
  bool write_defaults(const std::stop_token& stop);
  void add_console(const apiserver::Options& server);
  void add_checks();
  void run_background(const std::stop_token& stop);
  Status rewrite_encrypted(const std::stop_token& stop);
  void reencode(const std::stop_token& stop);
  void track_tokens();
  Status publish_authorities();
  void note_signer();
  std::shared_ptr<apiserver::authn::Authenticator> make_sessions();
  void settle_roles();

  ApiSettings settings_;
  const std::shared_ptr<Clock> clock_;
  std::mutex credentials_mutex_;  ///< Of settings_.credentials.
  std::mutex publishing_mutex_;
  const std::shared_ptr<apiserver::authn::ClientCertificates> client_certificates_ =
      std::make_shared<apiserver::authn::ClientCertificates>();
  std::unique_ptr<StoreLayers> layers_;
  std::unique_ptr<StoreLayers> event_layers_;                              ///< Null without an event store.
  std::shared_ptr<apiserver::authn::RequestHeaderAuthenticator> proxies_;  ///< Null without an authenticating proxy.
  std::vector<std::string> client_authority_names_;                        ///< Guarded by `credentials_mutex_`.
  bool asks_others_ = false;  ///< Authentication, authorization or audit may wait for another server.
  std::shared_ptr<apiserver::Caches> caches_;
  std::shared_ptr<NodeDialer> dialer_;
  std::unique_ptr<apiserver::ApiServer> api_;
  std::shared_ptr<apiserver::authn::IssuerDiscovery> issuer_;
  std::unique_ptr<net::Server> listener_;
  std::atomic<bool> authorities_published_ = false;
  std::atomic<bool> groups_registered_ = false;
  std::atomic<bool> flow_objects_written_ = false;
  std::atomic<bool> roles_ready_ = false;
  std::atomic<bool> roles_settled_ = false;  ///< Ready, or given up because of a stop.
  std::mutex rewrite_mutex_;
  std::optional<Status> rewrite_outcome_ = Status();
  std::mutex rewriter_mutex_;
  std::jthread rewriter_;
  std::jthread background_;
};

}  // namespace trireme::controlplane
