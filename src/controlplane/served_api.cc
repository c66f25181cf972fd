#include "controlplane/served_api.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "api/types/coordinationv1.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/authn/bootstrap_token.h"
#include "apiserver/authn/oidc.h"
#include "apiserver/authn/oidc_keys.h"
#include "apiserver/authn/token_webhook.h"
#include "apiserver/authz/bootstrap_policy.h"
#include "apiserver/authz/node.h"
#include "apiserver/authz/rbac.h"
#include "apiserver/legacy/handler.h"
#include "apiserver/server/quick.h"
#include "apiserver/watch/reencode.h"
#include "apiserver/watch/resource_cache.h"
#include "base/cut_off.h"
#include "base/descriptor.h"
#include "base/free_memory.h"
#include "base/host_port.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "controlplane/node_dialer.h"
#include "controlplane/security.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "store/checks.h"

namespace trireme::controlplane {
namespace {

constexpr int kMostLoops = 16;
constexpr int kMostSeats = 1'000'000;
constexpr Duration kUpkeepInterval = std::chrono::minutes(5);

/// While `socket` is open, the kernel does not assign the port again, but a listener with SO_REUSEADDR can bind it.
struct HeldPort {
  Descriptor socket;
  uint16_t number = 0;
};

Result<HeldPort> hold_free_port(const std::string& address) {
  sockaddr_storage bound{};
  socklen_t size = sizeof(sockaddr_in);
  auto* v4 = reinterpret_cast<sockaddr_in*>(&bound);
  auto* v6 = reinterpret_cast<sockaddr_in6*>(&bound);
  if (::inet_pton(AF_INET, address.c_str(), &v4->sin_addr) == 1) {
    bound.ss_family = AF_INET;
  } else if (::inet_pton(AF_INET6, address.c_str(), &v6->sin6_addr) == 1) {
    bound.ss_family = AF_INET6;
    size = sizeof(sockaddr_in6);
  }
  Descriptor socket(::socket(bound.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  const bool found = ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                     ::bind(socket.get(), reinterpret_cast<sockaddr*>(&bound), size) == 0 &&
                     ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &size) == 0;
  if (!found) return Status::internal(fmt::format("no free port on {}", address));
  return HeldPort{std::move(socket), ntohs(bound.ss_family == AF_INET ? v4->sin_port : v6->sin6_port)};
}

std::string url_of(const std::string& address, uint16_t port) { return "https://" + host_port(address, port); }

net::TlsClientOptions kubelet_tls_of(const ApiCredentials& credentials) {
  return {credentials.kubelet_authority_pem, credentials.kubelet_client.certificate_pem,
          credentials.kubelet_client.key_pem};
}

}  // namespace

Result<std::unique_ptr<ServedApi>> ServedApi::start(ApiSettings settings, std::shared_ptr<Clock> clock,
                                                    const std::function<void(apiserver::ApiServer&)>& prepare) {
  std::unique_ptr<ServedApi> served(new ServedApi(std::move(settings), std::move(clock)));
  TRY(served->listen(prepare));
  return served;
}

Status ServedApi::listen(const std::function<void(apiserver::ApiServer&)>& prepare) {
  TRY(config::check_limits(settings_.security));
  // The server's objects and URLs name the port before the listener exists.
  HeldPort port{.number = settings_.port};
  if (port.number == 0) {
    TRY_ASSIGN(port, hold_free_port(settings_.bind_address));
  }
  TRY(create_server(port.number));
  if (prepare) prepare(*api_);

  net::ServerOptions options;
  options.address = settings_.bind_address;
  options.port = port.number;
  options.tls = settings_.tls;
  // The serving key alone would not do: it may be shared with other programs, and gives no rights in the cluster.
  options.ticket_secret = [this] {
    const std::lock_guard lock(credentials_mutex_);
    return settings_.credentials.token_signing_key_pem;
  };
  apply_restrictions(settings_.security, options);
  // A worker waits while its write is committed, and one commit takes in all that wait.
  const int cores = linux::usable_cores();
  options.workers = std::max(16, 4 * cores);
  // Half of the cores, because more loops starve the one thread that dispatches watch events.
  options.loops = std::clamp(cores / 2, 1, kMostLoops);
  // Tests on few cores force the loops of a large machine (docs/testing.md).
  if (const char* forced = std::getenv("TRIREME_EVENT_LOOPS")) {
    options.loops = std::clamp(std::atoi(forced), 1, kMostLoops);
    options.connections_per_loop = 0;
  }
  options.on_client_certificate = [seen = client_certificates_](const auto& address, const auto* certificate) {
    seen->note(address, certificate);
  };
  if (proxies_) {
    options.proxy_ca_file = settings_.security.proxy_ca_file;
    options.on_proxy_certificate = std::bind_front(&apiserver::authn::RequestHeaderAuthenticator::note_proxy, proxies_);
  }
  options.is_urgent = apiserver::is_lease_renewal;
  if (!asks_others_) {
    options.is_quick = [caches = caches_](const net::Request& request) {
      return apiserver::is_quick(request, *caches);
    };
  }
  TRY_ASSIGN(listener_, net::Server::start(std::move(options), *api_));
  if (!settings_.sole_writer) {
    // A server must start on a full etcd, and then publishes its address later.
    Status advertised = api_->advertise(settings_.advertise_address);
    if (!advertised.ok() && !store::is_full(advertised)) return advertised;
  }
  background_ = named_thread("store-keeper", [this](const std::stop_token& stop) { run_background(stop); });
  return {};
}

ServedApi::~ServedApi() {
  begin_shutdown();
  if (listener_) {
    const config::SecurityOptions& options = settings_.security;
    if (options.shutdown_delay > Duration::zero()) clock_->sleep_for(options.shutdown_delay, cut_off());
    dialer_->broker().drain();
    const std::jthread draining([&] { api_->drain_watches(options.watch_drain_period); });
    listener_->shutdown(options.watch_drain_period + std::chrono::seconds(2));
  }
  if (dialer_) dialer_->broker().stop();
  listener_.reset();
  api_.reset();
}

void ServedApi::begin_shutdown() {
  if (api_) api_->begin_shutdown();
  background_.request_stop();
  if (background_.joinable()) background_.join();
}

Status ServedApi::advertise(const std::string& address) {
  issuer_->set_url(url_of(address, port()));
  dialer_->set_own_url(url_of(address, port()));
  return api_->advertise(address);
}

Status ServedApi::replace_credentials(ApiCredentials credentials) {
  TRY(settings_.tokens.keys->replace(credentials.token_signing_key_pem, credentials.token_keys_pem));
  {
    const std::lock_guard lock(credentials_mutex_);
    settings_.credentials = std::move(credentials);
    dialer_->set_credentials(kubelet_tls_of(settings_.credentials));
  }
  note_signer();
  listener_->reload_tls_files();
  // Before the first time the background work does it, with what is there by then.
  return authorities_published_ ? publish_authorities() : Status();
}

Status ServedApi::publish_authorities() {
  const std::lock_guard one_at_a_time(publishing_mutex_);
  apiserver::authn::Authorities authorities;
  {
    const std::lock_guard lock(credentials_mutex_);
    authorities = settings_.credentials.authorities;
  }
  // A cluster with an authority of its own for proxies publishes that one, and its own headers.
  const bool by_flags =
      proxies_ && authorities.front_proxies == linux::read_file(settings_.security.proxy_ca_file).value_or("");
  return apiserver::authn::publish_authorities(
      *api_, authorities, by_flags ? request_headers_of(settings_.security) : apiserver::authn::RequestHeaderOptions());
}

/// By which certificates of an earlier authority are told from others.
void ServedApi::note_signer() {
  const std::lock_guard lock(credentials_mutex_);
  const auto signer = net::parse_certificate(settings_.credentials.authorities.clients);
  client_certificates_->set_signer(signer.ok() ? signer->common_name : std::string());
  client_authority_names_.clear();
  for (const std::string& each : net::split_certificates(settings_.credentials.authorities.clients).value_or({}))
    client_authority_names_.push_back(net::parse_certificate(each).value_or({}).common_name);
}

std::shared_ptr<net::Transport> ServedApi::transport(std::string common_name, std::vector<std::string> organizations) {
  net::Peer peer;
  peer.certificate = net::CertificateSubject{std::move(common_name), std::move(organizations)};
  return net::in_process_transport(*api_, std::move(peer));
}

Status ServedApi::wait_for_roles(const std::stop_token& stop) {
  const std::stop_callback give_up(stop, [this] { settle_roles(); });
  roles_settled_.wait(false);
  return stop.stop_requested() ? Status::timeout("stopped before the default roles were written") : Status();
}

void ServedApi::settle_roles() {
  roles_settled_ = true;
  roles_settled_.notify_all();
}

void ServedApi::create_dialer(apiserver::Options& options) {
  dialer_ = std::make_shared<NodeDialer>(NodeDialer::Options{
      .caches = caches_,
      .verifies_kubelets = settings_.verify_kubelets,
      .serves_dial_back = settings_.serves_dial_back,
      .is_in_pod_network = settings_.is_on_node,
      .own_node = settings_.own_node,
      .upgraded_bytes_per_second = static_cast<size_t>(settings_.security.max_connection_bytes_per_second)});
  dialer_->set_credentials(kubelet_tls_of(settings_.credentials));
  options.kubelet_transport = std::bind_front(&NodeDialer::connect_to_kubelet, dialer_.get());
  options.pod_connectors = std::bind_front(&NodeDialer::pod_connector, dialer_.get());
  if (!settings_.kubelet_address_types.empty()) options.kubelet_address_types = settings_.kubelet_address_types;
}

Result<std::shared_ptr<net::Transport>> ServedApi::connect_to_server(const std::string& url) {
  return dialer_->connect_to_server(url);
}

std::shared_ptr<apiserver::authn::Authenticator> ServedApi::make_sessions() {
  const auto authorities = [this] {
    const std::lock_guard lock(credentials_mutex_);
    return client_authority_names_;
  };
  const auto find_lease = [caches = caches_](const std::string& name) {
    return caches->get_current(api::resource_of<api::coordinationv1::Lease>(), "kube-system", name).status();
  };
  return settings_.console->authenticator({settings_.tokens.keys, clock_, authorities, find_lease});
}

Status ServedApi::set_authentication(apiserver::Options& options) {
  std::vector<std::shared_ptr<apiserver::authn::Authenticator>> all;
  if (!settings_.security.proxy_username_headers.empty() && !settings_.security.proxy_ca_file.empty()) {
    proxies_ = std::make_shared<apiserver::authn::RequestHeaderAuthenticator>(request_headers_of(settings_.security));
    all.push_back(proxies_);
  }
  all.push_back(std::make_shared<apiserver::authn::X509Authenticator>(
      apiserver::authn::X509Authenticator::Observation{client_certificates_, settings_.tokens.uses, clock_}));
  if (!settings_.token_auth_file.empty()) {
    TRY_ASSIGN(const std::string text, linux::read_file(settings_.token_auth_file));
    TRY_ASSIGN(auto static_tokens, apiserver::authn::TokenFileAuthenticator::parse(text));
    all.push_back(std::move(static_tokens));
  }
  TRY_ASSIGN(auto account_tokens, apiserver::authn::ServiceAccountAuthenticator::create(settings_.tokens, caches_));
  all.push_back(std::move(account_tokens));
  if (settings_.bootstrap_tokens) {
    all.push_back(std::make_shared<apiserver::authn::BootstrapTokenAuthenticator>(caches_, clock_));
  }
  if (settings_.console) all.push_back(make_sessions());
  const size_t local = all.size();
  const config::SecurityOptions& security = settings_.security;
  TRY_ASSIGN(auto configuration, authentication_of(security));
  if (!configuration.issuers.empty() && !configuration.issuers.front().audiences.empty()) {
    settings_.for_console.issuer = std::make_shared<apiserver::authn::OidcIssuer>(configuration.issuers.front());
    settings_.for_console.client = security.console_client;
  }
  for (auto& issuer : configuration.issuers)
    all.push_back(apiserver::authn::oidc_authenticator(std::move(issuer), clock_));
  if (!security.token_webhook_file.empty()) {
    TRY_ASSIGN(auto remote,
               apiserver::webhook::Remote::from_kubeconfig(security.token_webhook_file, std::chrono::seconds(30)));
    all.push_back(apiserver::authn::token_webhook(std::move(remote), security.token_webhook_version,
                                                  security.token_webhook_ttl, settings_.tokens.own_audiences(),
                                                  clock_));
  }
  asks_others_ |= all.size() > local;
  options.authenticator = apiserver::authn::any_of(std::move(all), settings_.tokens.own_audiences());
  options.anonymous = settings_.anonymous && configuration.anonymous.value_or(true);
  options.anonymous_paths = std::move(configuration.anonymous_paths);
  TRY_ASSIGN(const auto modes, authorization_of(settings_.security, settings_.authorization));
  const auto allows_all = [](const auto& entry) {
    const auto& [mode, webhook] = entry;
    return mode == "AlwaysAllow";
  };
  if (options.anonymous_paths.empty() && std::ranges::any_of(modes, allows_all)) {
    // Otherwise every caller would be an administrator. Probes and joining machines need these.
    options.anonymous_paths = {"/healthz", "/livez", "/readyz", "/version",
                               "/api/v1/namespaces/kube-public/configmaps/cluster-info"};
  }
  return {};
}

Result<std::shared_ptr<apiserver::authz::Authorizer>> ServedApi::authorizer() {
  std::vector<std::shared_ptr<apiserver::authz::Authorizer>> all = {apiserver::authz::masters_authorizer()};
  TRY_ASSIGN(auto modes, authorization_of(settings_.security, settings_.authorization));
  for (auto& [mode, webhook] : modes) {
    if (mode == "Node") {
      all.push_back(std::make_shared<apiserver::authz::NodeAuthorizer>(caches_, settings_.level));
    } else if (mode == "RBAC") {
      all.push_back(std::make_shared<apiserver::authz::RbacAuthorizer>(caches_));
    } else if (mode == "Webhook") {
      TRY_ASSIGN(all.emplace_back(), apiserver::authz::webhook_authorizer(std::move(webhook), clock_));
      asks_others_ = true;
    } else if (mode == "AlwaysAllow") {
      all.push_back(apiserver::authz::always_allow());
    }  // AlwaysDeny has no opinion, so it needs no authorizer.
  }
  return apiserver::authz::union_of(std::move(all));
}

Status ServedApi::create_server(uint16_t port) {
  if (settings_.sole_writer) TRY(apiserver::mark_if_empty(*settings_.store));
  TRY_ASSIGN(layers_, StoreLayers::create(settings_.store, settings_.store_traits, settings_.security.encryption_config,
                                          clock_));
  settings_.store = layers_->top();
  if (settings_.event_store) {
    TRY_ASSIGN(event_layers_, StoreLayers::create(settings_.event_store, settings_.store_traits,
                                                  settings_.security.encryption_config, clock_));
    settings_.event_store = event_layers_->top();
  }
  caches_ = std::make_shared<apiserver::Caches>(apiserver::CachesOptions{.store = settings_.store,
                                                                         .clock = clock_,
                                                                         .sole_writer = settings_.sole_writer,
                                                                         .event_store = settings_.event_store});
  settings_.tokens.clock = clock_;
  const ApiCredentials& credentials = settings_.credentials;
  TRY_ASSIGN(settings_.tokens.keys,
             apiserver::authn::TokenKeys::create(credentials.token_signing_key_pem, credentials.token_keys_pem));
  settings_.tokens.uses = std::make_shared<apiserver::authn::CredentialUses>(clock_);
  note_signer();
  settings_.tokens.label_secret = [this](const auto&... words) {
    return apiserver::authn::label_secret(*api_, words...);
  };

  apiserver::Options options;
  options.store = settings_.store;
  options.clock = clock_;
  options.caches = caches_;
  options.sole_writer = settings_.sole_writer;
  create_dialer(options);
  dialer_->set_own_url(url_of(settings_.advertise_address, port));
  TRY(set_authentication(options));
  TRY_ASSIGN(options.auditor, auditor_of(settings_.security, clock_));
  TRY_ASSIGN(options.authorizer, authorizer());
  asks_others_ |= !settings_.security.audit_webhook_file.empty() && settings_.security.audit_webhook_mode != "batch";
  TRY_ASSIGN(auto admission, apiserver::admission::read_configuration(settings_.admission));
  admission.allow_privileged = settings_.security.allow_privileged;
  admission.pod_connectors = options.pod_connectors;
  options.admission =
      apiserver::admission::default_chain(caches_, options.authorizer, api::system_random, admission, settings_.level);
  TRY_ASSIGN(options.token_issuer, apiserver::authn::service_account_issuer(settings_.tokens));
  const config::SecurityOptions& load = settings_.security;
  apply_restrictions(load, options);
  if (load.priority_and_fairness)
    options.seats = std::min(load.max_requests, kMostSeats) + std::min(load.max_mutating_requests, kMostSeats);
  options.level = settings_.level;
  options.service_cidr = settings_.service_cidr;
  options.first_node_port = settings_.first_node_port;
  options.last_node_port = settings_.last_node_port;
  options.event_ttl = settings_.event_ttl;
  // One of several servers becomes an endpoint only when it listens, or it would refuse its share of the requests.
  options.advertise_address = settings_.sole_writer ? settings_.advertise_address : "";
  options.advertise_port = port;
  options.front_proxy_identity = [this] {
    const std::lock_guard lock(credentials_mutex_);
    return settings_.credentials.front_proxy_client;
  };
  options.sandbox_foreign_pages = settings_.console != nullptr;
  TRY_ASSIGN(api_, apiserver::ApiServer::create(options));
  if (settings_.console) add_console(options);
  if (settings_.serves_dial_back) api_->add_path(std::string(dialback::kRoot), dialer_, /*authorize=*/false);
  const auto legacy = apiserver::legacy::make_handler(*api_);
  api_->add_path("/api/v1beta1", legacy, /*authorize=*/false);
  api_->add_path("/api/v1beta2", legacy, /*authorize=*/false);
  TRY_ASSIGN(issuer_, apiserver::authn::IssuerDiscovery::add_to(*api_, settings_.tokens,
                                                                url_of(settings_.advertise_address, port)));
  api_->add_metrics([uses = settings_.tokens.uses](std::string& out) { out += uses->metrics(); });
  layers_->add_to(*api_);
  api_->add_metrics([this](std::string& out) { client_certificates_->lifetimes().print(out); });
  api_->add_metrics(apiserver::authn::print_key_fetch_metrics);
  add_checks();
  return {};
}

void ServedApi::add_console(const apiserver::Options& server) {
  WebConsole::Server& own = settings_.for_console;
  own.store = settings_.store;
  own.encryption_keys = [this] { return &layers_->keys(); };
  own.certificates = client_certificates_;
  own.allows_anonymous = server.anonymous && server.anonymous_paths.empty();
  own.strict_transport_security = server.strict_transport_security;
  settings_.console->add_to(*api_, std::exchange(own, {}));
}

void ServedApi::add_checks() {
  const auto add = [this](const char* name, const std::atomic<bool>& done, const char* why) {
    api_->add_check(name, [&done, why] { return done ? Status() : Status::unavailable(why); });
  };
  if (settings_.event_store) {
    const auto store_answers = [store = settings_.event_store] { return store->current_revision().status(); };
    api_->add_check("etcd-override-0", store_answers);
    api_->add_readiness_check("etcd-override-readiness-0", store_answers);
  }
  add("poststarthook/rbac/bootstrap-roles", roles_ready_, "the default roles are being written");
  add("poststarthook/start-cluster-authentication-info-controller", authorities_published_,
      "the CAs of clients are not published");
  add("poststarthook/priority-and-fairness-config-producer", flow_objects_written_,
      "the flow schemas are being written");
  for (const char* name : {"autoregister-completion", "poststarthook/kube-apiserver-autoregistration",
                           "poststarthook/apiservice-registration-controller",
                           "poststarthook/apiservice-status-local-available-controller"}) {
    add(name, groups_registered_, "the APIServices are being written");
  }
}

/// Writes the objects that every cluster starts with, except those that an earlier call has written; false when some
/// are still missing. The parts are written in parallel, so that one commit of the store takes writes of several.
bool ServedApi::write_defaults(const std::stop_token& stop) {
  const auto write = [](std::atomic<bool>& done, const char* what, const std::function<Status()>& action) {
    if (done) return;
    const Status written = action();
    if (!written.ok()) log::error("Writing failed; trying again", {{"what", what}, {"error", written}});
    done = written.ok();
  };
  {
    const std::jthread others([&] {
      write(authorities_published_, "the CAs of clients", [this] { return publish_authorities(); });
      write(groups_registered_, "the APIServices", [this] { return api_->register_groups(); });
    });
    const std::jthread flows(
        [&] { write(flow_objects_written_, "the flow schemas", [this] { return api_->keep_flow_objects(); }); });
    write(roles_ready_, "the default roles",
          [&] { return apiserver::authz::reconcile_bootstrap_policy(*api_, stop, settings_.nodes_run_network); });
  }
  if (roles_ready_) settle_roles();
  return authorities_published_ && groups_registered_ && flow_objects_written_ && roles_ready_;
}

/// Writes the defaults, which starting components wait for, then compacts the store from time to time.
void ServedApi::run_background(const std::stop_token& stop) {
  while (!write_defaults(stop) && clock_->sleep_for(std::chrono::seconds(1), stop)) continue;
  settle_roles();
  track_tokens();
  static_cast<void>(rewrite_encrypted(stop));  // It logs its failure.
  if (settings_.sole_writer) reencode(stop);
  const bool compacts = settings_.compaction_interval > Duration::zero();
  const Duration interval = compacts ? settings_.compaction_interval : kUpkeepInterval;
  store::Revision previous = 0;
  store::Revision compacted_to = 0;
  while (clock_->sleep_for(interval, stop)) {
    track_tokens();
    if (const Status kept = api_->keep_flow_objects(); !kept.ok())
      log::warning("Cannot restore the default flow schemas", {{"error", kept}});
    if (settings_.at_interval) settings_.at_interval();
    auto revision = settings_.store->current_revision();
    if (!revision.ok()) continue;
    // The cache of a quiet kind advances too, or a list of any version would name a compacted revision.
    for (const auto& cache : caches_->loaded()) cache->request_bookmarks();
    // What was current one interval ago: clients that read slower than that start again.
    if (compacts && previous > compacted_to) {
      Status compacted = settings_.store->compact(previous);
      if (compacted.ok() || compacted.is(Reason::kExpired)) {
        caches_->note_compaction(previous);
        compacted_to = previous;
      } else {
        log::warning("Compaction failed", {{"revision", previous}, {"error", compacted}});
      }
    }
    // What the last interval's work has freed goes back to the system.
    if (previous != *revision) release_free_memory();
    previous = *revision;
  }
}

Status ServedApi::rewrite_encrypted(const std::stop_token& stop) {
  const Status objects = layers_->rewrite_encrypted(stop);
  const Status events = event_layers_ ? event_layers_->rewrite_encrypted(stop) : Status();
  return objects.ok() ? events : objects;
}

Status ServedApi::replace_encryption(const std::string& next_file) {
  const std::lock_guard one_at_a_time(rewriter_mutex_);
  TRY(layers_->check_next_keys(next_file));
  rewriter_ = {};
  const auto note = [this](std::optional<Status> outcome) {
    const std::lock_guard lock(rewrite_mutex_);
    rewrite_outcome_ = std::move(outcome);
  };
  // The file comes first, because the next start must be able to read what the new keys write.
  const std::string file = linux::without_links(settings_.security.encryption_config);
  TRY(linux::move_durably(next_file, file));
  TRY(layers_->use_keys(file));
  if (event_layers_) TRY(event_layers_->use_keys(file));
  note(std::nullopt);
  rewriter_ = named_thread("rewrite", [this, note](const std::stop_token& stop) { note(rewrite_encrypted(stop)); });
  return {};
}

std::optional<Status> ServedApi::rewrite_outcome() {
  const std::lock_guard lock(rewrite_mutex_);
  return rewrite_outcome_;
}

void ServedApi::reencode(const std::stop_token& stop) {
  const auto rewritten = apiserver::reencode_objects(*settings_.store, *clock_, stop);
  if (!rewritten.ok()) {
    log::warning("Cannot rewrite objects of an earlier release; they stay readable", {{"error", rewritten.status()}});
  } else if (*rewritten > 0) {
    log::info("Rewrote objects of an earlier release", {{"count", *rewritten}});
  }
}

void ServedApi::track_tokens() {
  const Status kept = apiserver::authn::keep_token_tracking(*api_, clock_->now());
  if (!kept.ok()) log::warning("Cannot record the start of legacy token tracking", {{"error", kept}});
}

Status ServedApi::check_objects() const {
  std::map<std::string, std::string> hidden;
  for (const auto& cache : caches_->loaded()) hidden.merge(cache->undecodable());
  if (hidden.empty()) return {};
  return Status::internal(fmt::format("{} cannot be decoded, and is hidden{}: {}", hidden.begin()->first,
                                      hidden.size() > 1 ? fmt::format(", as are {} more", hidden.size() - 1) : "",
                                      hidden.begin()->second));
}

}  // namespace trireme::controlplane
