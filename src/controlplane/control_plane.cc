#include "controlplane/control_plane.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <functional>
#include <mutex>
#include <utility>

#include "backup/prepare_start.h"
#include "backup/snapshots.h"
#include "base/log.h"
#include "base/text.h"
#include "config/api_level.h"
#include "controllers/certificates/server_names.h"
#include "controllers/runtime/manager.h"
#include "controlplane/api_options.h"
#include "controlplane/backup_part.h"
#include "controlplane/components.h"
#include "controlplane/elected.h"
#include "controlplane/etcd_member.h"
#include "controlplane/etcd_members.h"
#include "controlplane/etcd_metrics_route.h"
#include "controlplane/handover.h"
#include "controlplane/identity_route.h"
#include "controlplane/key_route.h"
#include "controlplane/open_store.h"
#include "controlplane/security_digests.h"
#include "controlplane/served_api.h"
#include "controlplane/server_facts.h"
#include "controlplane/snapshot_part.h"
#include "controlplane/standby_source.h"
#include "health/disk.h"
#include "health/reports.h"
#include "join/control_plane.h"
#include "linux/file.h"
#include "net/transport.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "scheduler/scheduler.h"
#include "store/snapshot.h"
#include "store/sqlite_snapshot.h"

namespace trireme::controlplane {
namespace {

constexpr Duration kKeysCheck = std::chrono::seconds(10);

/// In the PKI folder: the cluster's authorities together with those of --client-ca-file.
constexpr std::string_view kClientAuthorities = "client-authorities.pem";

/// SQLite takes an empty file for a new database.
bool has_no_bytes(const std::string& file) {
  std::error_code error;
  return !linux::exists(file) || std::filesystem::file_size(file, error) == 0;
}

class InProcessControlPlane final : public ControlPlane {
 public:
  InProcessControlPlane(ServerSettings settings, std::shared_ptr<Clock> clock)
      : settings_(std::move(settings)), clock_(std::move(clock)), address_(settings_.machine.advertise_address) {}
  ~InProcessControlPlane() override { stop(); }

  Status start(pki::Pki& pki, health::Supervisor* parts, const Routes& routes) {
    TRY(pki::ensure_server_certificate(machine_, pki));
    ApiSettings settings = settings_.api;
    if (settings_.store.etcd) TRY(connect_to_etcd(*settings_.store.etcd, settings));
    TRY(check_state_is_present(settings));
    TRY(prepare_snapshots(settings));
    TRY(config::record_api_version(machine_.data_dir, settings_.api_version));
    if (const std::string advice = config::api_upgrade_advice(machine_.data_dir); !advice.empty())
      log::info("A newer API is available", {{"advice", advice}});
    if (!shares_store()) TRY(open_file(settings));
    settings.sole_writer = !shares_store();
    if (shares_store()) settings.compaction_interval = Duration::zero();  // the store sees to it
    TRY_ASSIGN(settings.credentials, credentials_of(pki));
    note_keys_in_use(pki);
    controllers_credentials_->set(controllers_credentials_of(pki, settings.credentials));
    TRY(choose_tls_files(pki, settings.tls));
    api::Level::log_fixed_gates(settings_.feature_gates);
    if (!settings_.serves_console) settings.console = nullptr;
    if (settings.console) {
      if (!shares_store()) settings.for_console.database_file = machine_.database_file();
      settings.for_console.describe = [this, store = settings.store] {
        return server_facts(settings_, *store, clock_->now());
      };
    }
    TRY_ASSIGN(api_, ServedApi::start(std::move(settings), clock_, [&](apiserver::ApiServer& api) {
                 show(api);
                 for (const auto& [path, handler] : routes) api.add_path(path, handler, /*authorize=*/false);
                 if (parts != nullptr) show_problems(api, *parts);
                 if (parts != nullptr) serve_backups(api, *parts);
                 api.add_path(std::string(join::kHandoverPath),
                              handover_handler(machine_.pki_folder(), [this] { return handover(); }),
                              /*authorize=*/true);
                 api.add_path(std::string(join::kStandbyPath), standbys_, /*authorize=*/true);
                 api.add_path(std::string(kIdentityPath), identity_route(machine_, shares_store()), /*authorize=*/true);
                 if (settings_.store.runs_member)
                   api.add_path("/metrics/etcd", etcd_metrics_route(settings_.store.member), /*authorize=*/true);
                 api.add_path(
                     std::string(kKeysPath),
                     key_route(
                         settings_, [this] { return started_api_.load(); }, [this] { return keys_in_use(); }, clock_),
                     /*authorize=*/true);
               }));
    started_api_ = api_.get();
    TRY(publish_names(pki));
    if (parts == nullptr) return {};
    add_snapshot_part(*parts, settings_.snapshots, machine_, open_state_, clock_);
    add_backup_part(*parts, *backups_, settings_, admin(), clock_);
    if (!shares_store()) {
      parts->add({.name = health::PartName::kStore,
                  .remedy = health::kFailingDiskRemedy,
                  .patience = health::kCheckInterval,
                  .reconcile = [this](const std::stop_token&) { return api_->check_writes(); },
                  .check = health::Check::by_reconciling()});
    }
    const bool may_change = shares_store() || !settings_.api.security.encryption_config.empty();
    const Duration pause = may_change ? kKeysCheck : health::kCheckInterval;
    parts->add(
        {.name = health::PartName::kEncryption,
         .remedy = "Give every server the same encryption-provider-config, with all keys, and start its KMS plugins",
         .reconcile = [this, pause](const std::stop_token&) { return health::Outcome(api_->check_keys(), pause); },
         .check = health::Check::by_reconciling()});
    return {};
  }

  Status renew_certificates(pki::Pki& pki, const config::Machine& machine) override {
    TRY(pki::ensure_server_certificate(machine, pki));
    TRY_ASSIGN(ApiCredentials credentials, credentials_of(pki));
    TRY(api_->replace_credentials(credentials));
    controllers_credentials_->set(controllers_credentials_of(pki, credentials));
    note_keys_in_use(pki);
    return publish_names(pki);
  }

  Status advertise(const std::string& address) override {
    {
      const std::lock_guard lock(address_mutex_);
      address_ = address;
    }
    return api_->advertise(address);
  }
  uint16_t port() const override { return api_->port(); }
  Status try_commit() override { return api_->try_commit(); }

  std::shared_ptr<net::Transport> transport(std::string common_name, std::vector<std::string> organizations) override {
    return api_->transport(std::move(common_name), std::move(organizations));
  }

  Result<std::shared_ptr<net::Transport>> connect_to_self() override {
    return api_->connect_to_server(pki::local_server_address(machine_, port()));
  }

  Status start_controllers(std::stop_token stop) override {
    TRY(api_->wait_for_roles(stop));
    return start_part(
        "kube-controller-manager", elected_controllers_, std::move(stop),
        [this](const auto& client, const auto& guard, const std::stop_token& working) {
          return work_as_controllers(client, guard, working);
        },
        [this] { end(controllers_); });
  }

  Status start_scheduler(std::stop_token stop) override {
    return start_part(
        "kube-scheduler", elected_scheduler_, std::move(stop),
        [this](const auto& client, const auto& /*guard*/, const std::stop_token& working) {
          return work_as_scheduler(client, working);
        },
        [this] { end(scheduler_); });
  }

  health::Outcome check_controllers(const std::stop_token& stop) override {
    return check_component("kube-controller-manager", stop);
  }
  Status check_objects() override { return api_->check_objects(); }

  health::Outcome check_scheduler(const std::stop_token& stop) override {
    return check_component("kube-scheduler", stop);
  }

  void stop() override {
    if (backups_) backups_->stop();
    if (api_) api_->begin_shutdown();
    elected_scheduler_.reset();
    elected_controllers_.reset();
    end(scheduler_);
    end(controllers_);
    api_.reset();
    backups_.reset();
    open_state_ = nullptr;
  }

 private:
  void note_keys_in_use(const pki::Pki& pki) {
    const std::lock_guard lock(keys_mutex_);
    keys_in_use_ = pki;
  }

  pki::Pki keys_in_use() {
    const std::lock_guard lock(keys_mutex_);
    return keys_in_use_.value();
  }

  Result<ApiCredentials> credentials_of(pki::Pki& pki) const {
    ApiCredentials credentials;
    credentials.authorities = {pki.authority_pem(), pki.front_proxy_authority().certificate_pem};
    credentials.token_signing_key_pem = pki.service_account_key_pem();
    credentials.token_keys_pem = pki.accepted_account_keys();
    credentials.kubelet_authority_pem = pki.authority_pem();
    TRY_ASSIGN(credentials.kubelet_client, pki.ensure(pki::kubelet_client_identity()));
    const std::string proxy(apiserver::authn::kFrontProxyName);
    const auto front_proxy = pki.ensure({.name = proxy, .common_name = proxy, .by_front_proxy_authority = true});
    // A cluster whose authorities are kept elsewhere starts without it.
    if (!front_proxy.ok() && !front_proxy.status().is(Reason::kForbidden)) return front_proxy.status();
    if (front_proxy.ok()) credentials.front_proxy_client = *front_proxy;
    TRY(read_api_credentials(settings_.credential_files, credentials));
    if (!settings_.credential_files.client_ca_file.empty())
      TRY(linux::update_file(pki.path(kClientAuthorities), credentials.authorities.clients, 0644));
    return credentials;
  }

  static controllers::Credentials::Content controllers_credentials_of(const pki::Pki& pki,
                                                                      const ApiCredentials& server) {
    return {pki.authority_pem(), pki.authority_pem(), pki.authority().key_pem, server.token_signing_key_pem,
            pki.cross_certificates()};
  }

  /// Those of the PKI folder, unless the settings name others.
  Status choose_tls_files(const pki::Pki& pki, net::TlsServerOptions& tls) const {
    tls.client_ca_file = pki.path(settings_.credential_files.client_ca_file.empty() ? "ca.crt" : kClientAuthorities);
    if (tls.certificate_file.empty()) {
      tls.certificate_file = pki.path("apiserver.crt");
      tls.key_file = pki.path("apiserver.key");
      return {};
    }
    TRY_ASSIGN(const std::string pem, linux::read_file(tls.certificate_file));
    return check_signed_by_cluster(pem, pki.path("ca.crt"), pki.authority_pem(), clock_->now());
  }

  /// No node gets a serving certificate for these names without an administrator's approval.
  Status publish_names(const pki::Pki& pki) {
    TRY_ASSIGN(const std::string pem, linux::read_file(pki.path("apiserver.crt")));
    TRY_ASSIGN(const net::CertificateInfo certificate, net::parse_certificate(pem));
    std::vector<std::string> names = certificate.dns_names;
    names.insert(names.end(), certificate.ip_addresses.begin(), certificate.ip_addresses.end());
    names.push_back(settings_.api.service_cidr);
    server_names_.publish(admin(), {own_url(), std::move(names), !shares_store()});
    return {};
  }

  std::string own_url() {
    const std::lock_guard lock(address_mutex_);
    return pki::server_address(address_, port());
  }

  bool shares_store() const { return settings_.store.etcd.has_value(); }

  /// A server that has run must not begin an empty cluster, because its nodes would accept the keys and end all pods.
  Status check_state_is_present(const ApiSettings& settings) const {
    if (!linux::exists(machine_.kubeconfig_file()) || linux::exists(machine_.restore_mark())) return {};
    if (settings.store) {
      const Status emptiness = store::check_empty(*settings.store);
      if (emptiness.is(Reason::kAlreadyExists)) return {};
      TRY(emptiness.with_context("cannot tell whether etcd has the objects of this cluster"));
    } else if (!has_no_bytes(machine_.database_file())) {
      return {};
    }
    return {Reason::kConflict,
            fmt::format("a cluster has run in {}, but {}. Name the store that has its objects, restore a backup with "
                        "`trireme restore`, or begin a new cluster after `trireme detach`",
                        machine_.data_dir,
                        settings.store ? "this etcd is empty" : machine_.database_file() + " is missing or empty")};
  }

  /// A store in a file is opened only afterwards.
  Status prepare_snapshots(ApiSettings& settings) {
    const config::DataFolder& folder = machine_;
    backup::OpenState open = [this] { return store::sqlite_snapshot(machine_.database_file()); };
    std::vector<std::string> etcd;
    if (const auto& options = settings_.store.etcd) {
      open = [store = settings.store] { return store::snapshot_of(*store); };
      etcd = {fmt::format("--etcd-servers={}", join_texts(options->servers, ",")), "--etcd-cafile=" + options->ca_file,
              "--etcd-certfile=" + options->certificate_file, "--etcd-keyfile=" + options->key_file};
      if (options->prefix != store::EtcdOptions().prefix) etcd.push_back("--etcd-prefix=" + options->prefix);
    }
    standbys_ = std::make_shared<StandbySource>(
        folder, open, [this](const std::string& url) { return announce_standby(url); }, clock_);
    TRY(standbys_->check_not_replaced(shares_store()));
    TRY(backup::prepare_start(folder, std::move(etcd), open, *clock_, settings_.api.security.encryption_config,
                              settings_.named_files));
    open_state_ = std::move(open);
    settings.at_interval = [this] {
      server_names_.refresh();
      stop_if_replaced();
    };
    return {};
  }

  /// A server that was only cut off while its standby was promoted must not go on beside it.
  void stop_if_replaced() const {
    const Status status = standbys_->check_not_replaced(shares_store());
    if (!status.is(Reason::kConflict)) return;  // Another failure says nothing about the standby.
    log::error("Stopping this server", {{"reason", status}});
    ::kill(::getpid(), SIGTERM);
  }

  Status announce_standby(const std::string& url) {
    if (shares_store()) {
      return Status(Reason::kConflict,
                    "the cluster's objects are in etcd, so it needs no standby: `trireme server --join` adds a server");
    }
    if (url == own_url()) {
      return Status::bad_request("a server cannot be its own standby");
    }
    return join::change_servers(admin(), *clock_, [&](join::ServerList& servers) {
      std::erase(servers.former, url);
      if (std::ranges::count(servers.standby, url) == 0) servers.standby.push_back(url);
    });
  }

  client::Client admin() override {
    return client::Client(
        std::make_shared<client::RawClient>(transport("kubernetes-admin", {"system:masters"}), "trireme-server"));
  }

  Status open_file(ApiSettings& settings) const {
    TRY_ASSIGN(OpenedStore opened, open_embedded(machine_.database_file(), settings_.store.embedded_quota,
                                                 settings_.api.security.encryption_config, clock_));
    settings.store = std::move(opened.store);
    settings.store_traits = std::move(opened.traits);
    return {};
  }

  Status connect_to_etcd(store::EtcdOptions etcd, ApiSettings& settings) const {
    if (etcd.prefix != store::EtcdOptions().prefix) settings.store_traits.etcd_prefix = etcd.prefix;
    settings.store_traits.may_compact = etcd.compaction_interval > Duration::zero();
    TRY_ASSIGN(settings.event_store, open_event_store(settings_.store.event_servers, etcd, clock_));
    TRY_ASSIGN(settings.store, open_etcd(std::move(etcd), clock_));
    return {};
  }

  /// What a server that joins gets besides the keys.
  Result<join::Handover> handover() {
    const auto& etcd = settings_.store.etcd;
    if (!etcd) {
      return Status(Reason::kConflict,
                    "the cluster's objects are in a file of this server, which no other one can use; a server that was "
                    "started with --etcd lets others join");
    }
    TRY_ASSIGN(const auto map, admin().get<api::corev1::ConfigMap>(join::kSystemNamespace, join::kClusterFacts));
    join::Handover handover;
    handover.facts = join::read_facts(map);
    handover.facts.api_version = fmt::format("1.{}", settings_.api.level.minor);
    TRY(refresh_encryption_digest(handover.security.emplace(settings_.security),
                                  settings_.api.security.encryption_config));
    if (!settings_.store.runs_member) {
      handover.etcd_servers = etcd->servers;
      return handover;
    }
    // As other machines reach them.
    TRY_ASSIGN(const net::TlsClientOptions tls, etcd_client_tls(settings_.store.member.files));
    TRY_ASSIGN(EtcdMembers members, EtcdMembers::connect(etcd->servers, tls));
    TRY_ASSIGN(const auto peers, members.list());
    for (const EtcdPeer& peer : peers) {
      if (peer.is_learner) continue;
      handover.etcd_servers.insert(handover.etcd_servers.end(), peer.client_urls.begin(), peer.client_urls.end());
    }
    return handover;
  }

  /// Starts a component; where other servers share the store it works while it leads.
  Status start_part(const std::string& name, std::unique_ptr<Elected>& elected, std::stop_token stop,
                    Elected::Start start, std::function<void()> end) {
    const auto connected = transport("system:" + name, {});
    if (!shares_store()) return start(std::make_shared<client::RawClient>(connected, name), nullptr, std::move(stop));
    elected = std::make_unique<Elected>(name, connected, clock_, std::move(start), std::move(end));
    return {};
  }

  health::Outcome check_component(const std::string& name, const std::stop_token& stop) {
    client::Client own(std::make_shared<client::RawClient>(transport("system:" + name, {}), name));
    // Both components may read namespaces. Other failures are the store's, which has parts of its own.
    if (const Status read = own.get<api::corev1::Namespace>("", "kube-system").status(); read.is(Reason::kForbidden))
      return {read, std::nullopt, "Restart Trireme, which restores the default roles and their bindings"};
    if (!shares_store()) return {};
    const Status led = check_has_leader(own, name, *clock_, stop);
    if (led.ok()) return {};
    return {led, std::chrono::seconds(1),
            "Let the servers write that lease: look for an admission policy or webhook that refuses it"};
  }

  Status work_as_controllers(const std::shared_ptr<client::RawClient>& raw,
                             const std::shared_ptr<const client::LeaderGuard>& guard, std::stop_token stop) {
    auto manager = make_controllers(*api_, raw, guard, settings_.controllers, settings_.controller_options,
                                    controllers_credentials_, clock_);
    return start(controllers_, std::move(manager), std::move(stop));
  }

  Status work_as_scheduler(const std::shared_ptr<client::RawClient>& raw, std::stop_token stop) {
    return start(scheduler_, make_scheduler(raw, settings_.controller_options.level, clock_), std::move(stop));
  }

  template <typename Component>
  Status start(std::unique_ptr<Component>& place, std::unique_ptr<Component> created, std::stop_token stop) {
    Component& component = *created;
    {
      const std::lock_guard lock(components_mutex_);
      place = std::move(created);
    }
    return component.start(std::move(stop));
  }

  /// The component is shown until it has ended.
  template <typename Component>
  void end(std::unique_ptr<Component>& place) {
    if (place) place->stop();
    const std::lock_guard lock(components_mutex_);
    place.reset();
  }

  /// `admin` for the time before the server has started.
  static client::Client admin_of(apiserver::ApiServer& api) {
    net::Peer peer;
    peer.certificate = net::CertificateSubject{"kubernetes-admin", {"system:masters"}};
    return client::Client(std::make_shared<client::RawClient>(net::in_process_transport(api, peer), "trireme-server"));
  }

  void serve_backups(apiserver::ApiServer& api, health::Supervisor& parts) {
    const auto wake = [&parts] { parts.wake(health::PartName::kBackups); };
    backups_ = std::make_unique<offsite::Coordinator>(
        offsite::Coordinator::Options{settings_.backups, machine_.node_name,
                                      state_source(settings_, open_state_, clock_), wake},
        admin_of(api), clock_);
    for (const std::string_view path : {offsite::kTasksPath, offsite::kRoundPath})
      api.add_path(std::string(path), backup_route(*backups_), /*authorize=*/false);
    api.add_metrics([this](std::string& out) { out += backups_->metrics(); });
  }

  void show_problems(apiserver::ApiServer& api, const health::Supervisor& parts) {
    api.add_metrics([this, admin = admin_of(api), &parts](std::string& out) {
      std::vector<health::Problem> problems = parts.problems();  // The store may be unable to take their report.
      std::ranges::move(health::published_problems(admin, clock_->now()), std::back_inserter(problems));
      out += parts.metrics() + health::problem_metrics(problems);
    });
  }

  /// The components of this process in the server's metrics and among its componentstatuses.
  void show(apiserver::ApiServer& api) {
    api.add_metrics([this](std::string& out) {
      const std::lock_guard lock(components_mutex_);
      if (controllers_) out += controllers_->metrics();
      if (scheduler_) out += scheduler_->metrics();
    });
    api.add_metrics([this](std::string& out) { out += pki::certificate_metrics(machine_.data_dir); });
    api.add_component("scheduler", [this] {
      const std::lock_guard lock(components_mutex_);
      return scheduler_ != nullptr;
    });
    api.add_component("controller-manager", [this] {
      const std::lock_guard lock(components_mutex_);
      return controllers_ != nullptr;
    });
  }

  const ServerSettings settings_;
  const config::Machine& machine_ = settings_.machine;
  std::shared_ptr<Clock> clock_;
  std::mutex address_mutex_;
  std::string address_;  ///< The advertised one, which may change.
  std::mutex keys_mutex_;
  std::optional<pki::Pki> keys_in_use_;  ///< Set before the API is served.
  const std::shared_ptr<controllers::Credentials> controllers_credentials_ =
      std::make_shared<controllers::Credentials>(controllers::Credentials::Content());
  backup::OpenState open_state_;
  std::shared_ptr<StandbySource> standbys_;
  std::unique_ptr<offsite::Coordinator> backups_;  ///< Null without a supervisor.
  controllers::ServerNamesPublisher server_names_;
  std::mutex components_mutex_;  ///< What the server's threads read: the components.
  std::unique_ptr<controllers::Manager> controllers_;
  std::unique_ptr<scheduler::Scheduler> scheduler_;
  std::unique_ptr<ServedApi> api_;
  std::atomic<ServedApi*> started_api_ = nullptr;  ///< For requests, which may come before `api_` is set.
  std::unique_ptr<Elected> elected_controllers_;   ///< Where other servers share the store.
  std::unique_ptr<Elected> elected_scheduler_;
};

}  // namespace

Result<std::unique_ptr<ControlPlane>> ControlPlane::start(ServerSettings settings, pki::Pki& pki,
                                                          std::shared_ptr<Clock> clock, health::Supervisor* parts,
                                                          const Routes& routes) {
  auto plane = std::make_unique<InProcessControlPlane>(std::move(settings), std::move(clock));
  TRY(plane->start(pki, parts, routes));
  return std::unique_ptr<ControlPlane>(std::move(plane));
}

}  // namespace trireme::controlplane
