// The API server as a process of its own, with upstream's flags: for command lines that kubeadm and others write.
#include <fmt/format.h>

#include <memory>

#include "base/log.h"
#include "base/stop_delay.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "cmd/commands.h"
#include "controllers/all.h"
#include "controlplane/api_options.h"
#include "controlplane/components.h"
#include "controlplane/open_store.h"
#include "controlplane/served_api.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "net/x509.h"
#include "pki/certificates.h"
#include "process/component.h"
#include "process/self_signed.h"
#include "process/upstream_flags.h"
#include "simulator/fake_nodes.h"

namespace trireme::cmd {
namespace {

struct ServerFlags {
  controlplane::ApiSettings settings;
  store::EtcdOptions etcd = {.servers = {}};
  std::vector<std::string> etcd_overrides;
  int port = 6443;
  std::string cert_dir = "/var/run/kubernetes";
  config::ApiServerOptions api;
  std::string emulated_version;
  std::vector<std::string> feature_gates;
  process::CommonOptions common;
  std::vector<std::string> controllers;
  int fake_nodes = 0;
};

/// What `trireme envtest` may add to the API server.
struct TestComponents {
  std::unique_ptr<controllers::Manager> controllers;
  std::unique_ptr<scheduler::Scheduler> scheduler;
  std::jthread fake_nodes;
};

FlagSet kube_apiserver_flags(ServerFlags& given) {
  controlplane::ApiSettings& settings = given.settings;
  settings.service_cidr = "10.0.0.0/24";
  settings.nodes_run_network = false;
  FlagSet flags("kube-apiserver --etcd-servers URL[,URL] [flags]");
  process::add_log_flags(flags, given.common.verbosity, given.common.log_format);
  controlplane::add_etcd_flags(flags, given.etcd);
  flags.add("etcd-servers-overrides", &given.etcd_overrides,
            "an etcd for events alone, with the same credentials: /events#URL[;URL]");
  flags.section("Serving");
  flags.add("bind-address", &settings.bind_address, "address the server listens on");
  flags.add("secure-port", &given.port, "its HTTPS port");
  flags.add("advertise-address", &settings.advertise_address,
            "address by which others reach the server (default: the bind address, or that of the default route)");
  flags.add("cert-dir", &given.cert_dir, "folder of the self-signed certificate that is made when none is given");
  flags.section("Static tokens and admission");
  flags.add("token-auth-file", &settings.token_auth_file, "file with static bearer tokens");
  flags.add("enable-admission-plugins", &settings.admission.enable,
            "admission plugins that run besides the default ones");
  flags.add("disable-admission-plugins", &settings.admission.disable, "admission plugins that do not run");
  flags.add("admission-control-config-file", &settings.admission.config_file,
            "an AdmissionConfiguration: settings of admission plugins");
  config::add_api_server_flags(flags, given.api);
  config::add_security_flags(flags, settings.security);
  flags.section("Cluster");
  flags.add("emulated-version", &given.emulated_version, "serve the API of an older Kubernetes: 1.32 to 1.35");
  flags.add("feature-gates", &given.feature_gates, "features to switch on or off: ImageVolume=true; others are fixed");
  flags.add("service-cluster-ip-range", &settings.service_cidr, "addresses of services; one range a family");
  flags.section("For tests");
  flags.add("controllers", &given.controllers, "controllers to run in this process: * for all, name, -name");
  flags.add("fake-nodes", &given.fake_nodes, "run the scheduler, and nodes that report their pods as running");
  process::add_upstream_flags(flags, "kube-apiserver");
  flags.set_common("etcd-servers secure-port client-ca-file service-account-signing-key-file service-cluster-ip-range");
  return flags;
}

/// What the files hold now that flags name.
Result<controlplane::ApiCredentials> read_credentials(const ServerFlags& given) {
  controlplane::ApiCredentials credentials;
  if (const std::string& file = given.settings.security.proxy_ca_file; !file.empty()) {
    TRY_ASSIGN(credentials.authorities.front_proxies, linux::read_file(file));
  }
  TRY(controlplane::read_api_credentials(given.api, credentials));
  return credentials;
}

Status complete(ServerFlags& given, Clock& clock) {
  controlplane::ApiSettings& settings = given.settings;
  if (given.port < 1 || given.port > 65535) {
    return Status::bad_request(fmt::format("flag --secure-port: {} is not a port", given.port));
  }
  settings.port = static_cast<uint16_t>(given.port);
  if (settings.advertise_address.empty()) {
    const bool everywhere = settings.bind_address == "0.0.0.0" || settings.bind_address == "::";
    const std::vector<std::string> own = everywhere ? linux::own_addresses() : std::vector{settings.bind_address};
    settings.advertise_address = own.empty() ? "127.0.0.1" : own.front();
  }
  TRY_ASSIGN(settings.level, api::Level::parse(given.emulated_version, given.feature_gates));
  api::Level::log_fixed_gates(given.feature_gates);
  TRY(controlplane::apply_api_options(given.api, settings));
  settings.tls.client_ca_file = given.api.client_ca_file;
  if (settings.tls.certificate_file.empty()) {
    TRY(linux::make_dirs(given.cert_dir, 0755));
    TRY(process::ensure_self_signed(given.cert_dir, "apiserver", settings.advertise_address, clock, settings.tls));
  }
  if (given.api.signing_key_file.empty()) {
    return Status::bad_request("flag --service-account-signing-key-file is needed: the key that signs pods' tokens");
  }
  TRY_ASSIGN(settings.credentials, read_credentials(given));
  settings.verify_kubelets = !given.api.kubelet_ca_file.empty();
  if (!settings.verify_kubelets) {
    log::warning("The certificates of kubelets are not verified; set --kubelet-certificate-authority to verify them");
  }
  return {};
}

Status start_test_components(const ServerFlags& given, controlplane::ServedApi& api,
                             const std::shared_ptr<Clock>& clock, const std::stop_token& stop,
                             TestComponents& started) {
  TRY_ASSIGN(const auto selected,
             controllers::select_controllers(controllers::all_controllers(), join_texts(given.controllers, ",")));
  TRY(simulator::check_fake_nodes(given.fake_nodes).with_context("flag --fake-nodes"));
  if (selected.empty() && given.fake_nodes == 0) return {};
  TRY(api.wait_for_roles(stop));
  const auto client_of = [&](const std::string& name) {
    return std::make_shared<client::RawClient>(api.transport("system:" + name, {}), name);
  };
  controllers::ControllerOptions options;
  options.level = given.settings.level;
  const auto credentials = std::make_shared<controllers::Credentials>(
      controllers::Credentials::Content{.service_account_key_pem = given.settings.credentials.token_signing_key_pem});
  started.controllers = controlplane::make_controllers(api, client_of("kube-controller-manager"), nullptr, selected,
                                                       std::move(options), credentials, clock);
  TRY(started.controllers->start(stop));
  if (given.fake_nodes == 0) return {};
  started.fake_nodes = simulator::run_fake_nodes(given.fake_nodes, /*beside_real_nodes=*/false,
                                                 api.transport("system:fake-nodes", {"system:masters"}), clock);
  started.scheduler = controlplane::make_scheduler(client_of("kube-scheduler"), given.settings.level, clock);
  return started.scheduler->start(stop);
}

/// Waits as long as upstream does for an etcd that starts at the same time. The start reports one that stays away.
void await_etcd(const controlplane::ApiSettings& settings, const std::stop_token& stop) {
  const auto is_away = [](const std::shared_ptr<store::Store>& store) {
    return store && store->current_revision().status().is(Reason::kServiceUnavailable);
  };
  wait_until([&] { return stop.stop_requested() || !(is_away(settings.store) || is_away(settings.event_store)); },
             std::chrono::seconds(20));
}

}  // namespace

int kube_apiserver(const std::vector<std::string>& words) {
  ServerFlags given;
  FlagSet flags = kube_apiserver_flags(given);
  if (const auto code = process::parse(flags, words, given.common, "kube-apiserver")) return *code;
  const std::shared_ptr<Clock> clock = real_clock();
  const StopDelay delay(given.settings.security.shutdown_delay + given.settings.security.watch_drain_period);
  std::unique_ptr<controlplane::ServedApi> served;
  std::unique_ptr<pki::CertificateKeeper> keeper;
  auto components = std::make_unique<TestComponents>();
  const Status status = process::run_until_signal([&](const std::stop_token& stop) -> Status {
    TRY(complete(given, *clock));
    if (given.etcd.servers.empty()) return Status::bad_request("flag --etcd-servers is needed: URLs of etcd's members");
    TRY_ASSIGN(auto event_servers, controlplane::event_servers(given.etcd_overrides));
    TRY_ASSIGN(given.settings.event_store, controlplane::open_event_store(std::move(event_servers), given.etcd, clock));
    TRY_ASSIGN(given.settings.store, controlplane::open_etcd(given.etcd, clock));
    await_etcd(given.settings, stop);
    if (stop.stop_requested()) return {};
    given.settings.store_traits = {.etcd_prefix = given.etcd.prefix,
                                   .may_compact = given.etcd.compaction_interval > Duration::zero()};
    given.settings.sole_writer = false;
    given.settings.compaction_interval = Duration::zero();  // the etcd backend sees to it
    const uint16_t port = given.settings.port;
    TRY_ASSIGN(served, controlplane::ServedApi::start(given.settings, clock));
    const auto folders = controlplane::credential_folders(given.api, {given.settings.security.proxy_ca_file});
    TRY_ASSIGN(keeper, pki::CertificateKeeper::start(folders, [&]() -> Status {
                 TRY_ASSIGN(controlplane::ApiCredentials credentials, read_credentials(given));
                 return served->replace_credentials(std::move(credentials));
               }));
    log::info("Serving the API", {{"port", port}});
    return start_test_components(given, *served, clock, stop, *components);
  });
  components.reset();
  keeper.reset();
  served.reset();
  return status.ok() ? 0 : process::fail("kube-apiserver", status);
}

}  // namespace trireme::cmd
