// The API server as a process of its own, with upstream's flags: for command lines that kubeadm and others write.
#include <fmt/format.h>

#include <charconv>
#include <filesystem>
#include <memory>
#include <set>

#include "base/log.h"
#include "base/text.h"
#include "cmd/commands.h"
#include "controlplane/open_store.h"
#include "controlplane/served_api.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "net/x509.h"
#include "pki/certificates.h"
#include "process/component.h"
#include "process/self_signed.h"
#include "process/upstream_flags.h"

namespace trireme::cmd {
namespace {

struct ServerFlags {
  controlplane::ApiSettings settings;
  store::EtcdOptions etcd = {.servers = {}};
  std::vector<std::string> etcd_overrides;
  int port = 6443;
  std::string cert_dir = "/var/run/kubernetes";
  std::string front_proxy_certificate_file;
  std::string front_proxy_key_file;
  std::vector<std::string> issuers = {"https://kubernetes.default.svc.cluster.local"};
  std::vector<std::string> service_account_key_files;
  std::string service_account_signing_key_file;
  std::string kubelet_ca_file;
  std::string kubelet_certificate_file;
  std::string kubelet_key_file;
  std::string emulated_version;
  std::vector<std::string> feature_gates;
  std::vector<std::string> runtime_config;
  std::string node_ports = "30000-32767";
  process::CommonOptions common;
};

FlagSet server_flags(ServerFlags& given) {
  controlplane::ApiSettings& settings = given.settings;
  settings.service_cidr = "10.0.0.0/24";
  settings.nodes_run_network = false;
  FlagSet flags("kube-apiserver --etcd-servers URL[,URL] [flags]");
  flags.add("v", &given.common.verbosity, "verbosity of the log; 2 and more show debugging lines");
  controlplane::add_etcd_flags(flags, given.etcd);
  flags.add("etcd-servers-overrides", &given.etcd_overrides,
            "an etcd for events alone, with the same credentials: /events#URL[;URL]");
  flags.section("Serving");
  flags.add("bind-address", &settings.bind_address, "address the server listens on");
  flags.add("secure-port", &given.port, "its HTTPS port");
  flags.add("advertise-address", &settings.advertise_address,
            "address by which others reach the server (default: the bind address, or that of the default route)");
  flags.add("tls-cert-file", &settings.tls.certificate_file, "the server's certificate");
  flags.add("tls-private-key-file", &settings.tls.key_file, "its key");
  flags.add("cert-dir", &given.cert_dir, "folder of the self-signed certificate that is made when none is given");
  flags.section("Who may do what");
  flags.add("client-ca-file", &settings.tls.client_ca_file, "authority of the clients' certificates");
  flags.add("proxy-client-cert-file", &given.front_proxy_certificate_file,
            "certificate for connections to extension API servers");
  flags.add("proxy-client-key-file", &given.front_proxy_key_file, "its key");
  flags.add("token-auth-file", &settings.token_auth_file, "file with static bearer tokens");
  flags.add("anonymous-auth", &settings.anonymous, "let requests without credentials in as system:anonymous");
  flags.add("enable-bootstrap-token-auth", &settings.bootstrap_tokens, "take the tokens by which machines join");
  flags.add("authorization-mode", &settings.authorization,
            "Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny, in this order");
  flags.add("service-account-issuer", &given.issuers, "issuer of service account tokens; further ones are accepted");
  flags.add("service-account-signing-key-file", &given.service_account_signing_key_file, "key that signs the tokens");
  flags.add("service-account-key-file", &given.service_account_key_files,
            "keys or certificates by which tokens are verified (default: the signing key)");
  flags.add("api-audiences", &settings.tokens.audiences, "audiences of this server (default: the issuer)");
  flags.add("enable-admission-plugins", &settings.admission.enable,
            "admission plugins that run besides the default ones");
  flags.add("disable-admission-plugins", &settings.admission.disable, "admission plugins that do not run");
  flags.add("admission-control-config-file", &settings.admission.config_file,
            "an AdmissionConfiguration: settings of admission plugins");
  config::add_security_flags(flags, settings.security);
  flags.section("Cluster");
  flags.add("emulated-version", &given.emulated_version, "serve the API of an older Kubernetes: 1.32 to 1.35");
  flags.add("feature-gates", &given.feature_gates, "features to switch on or off: ImageVolume=true; others are fixed");
  flags.add("runtime-config", &given.runtime_config,
            "APIs to switch off or on: batch/v1=false, apps/v1/daemonsets=false, api/all=false");
  flags.add("service-cluster-ip-range", &settings.service_cidr, "addresses of services; one range a family");
  flags.add("service-node-port-range", &given.node_ports, "ports of services on nodes: FIRST-LAST");
  flags.add("event-ttl", &settings.event_ttl, "time for which events are kept");
  flags.add("kubelet-certificate-authority", &given.kubelet_ca_file,
            "authority of the kubelets' certificates; without it they are not verified");
  flags.add("kubelet-client-certificate", &given.kubelet_certificate_file, "certificate for connections to kubelets");
  flags.add("kubelet-client-key", &given.kubelet_key_file, "its key");
  process::add_upstream_flags(flags, "kube-apiserver");
  return flags;
}

Status read(const std::string& file, std::string& text) {
  if (file.empty()) return {};
  TRY_ASSIGN(text, linux::read_file(file));
  return {};
}

/// What the files hold now that flags name.
Result<controlplane::ApiCredentials> read_credentials(const ServerFlags& given) {
  controlplane::ApiCredentials credentials;
  TRY(read(given.settings.tls.client_ca_file, credentials.authorities.clients));
  TRY(read(given.settings.security.proxy_ca_file, credentials.authorities.front_proxies));
  TRY(read(given.front_proxy_certificate_file, credentials.front_proxy_client.certificate_pem));
  TRY(read(given.front_proxy_key_file, credentials.front_proxy_client.key_pem));
  TRY(read(given.kubelet_ca_file, credentials.kubelet_authority_pem));
  TRY(read(given.kubelet_certificate_file, credentials.kubelet_client.certificate_pem));
  TRY(read(given.kubelet_key_file, credentials.kubelet_client.key_pem));
  TRY(read(given.service_account_signing_key_file, credentials.token_signing_key_pem));
  for (const std::string& file : given.service_account_key_files) {
    TRY(read(file, credentials.token_keys_pem.emplace_back()));
  }
  return credentials;
}

/// Of the files of `read_credentials`.
std::vector<std::string> credential_folders(const ServerFlags& given) {
  std::vector<std::string> files = given.service_account_key_files;
  files.insert(files.end(),
               {given.settings.tls.client_ca_file, given.settings.security.proxy_ca_file,
                given.front_proxy_certificate_file, given.front_proxy_key_file, given.kubelet_ca_file,
                given.kubelet_certificate_file, given.kubelet_key_file, given.service_account_signing_key_file});
  std::set<std::string> folders;
  for (const std::string& file : files) {
    if (!file.empty()) folders.insert(std::filesystem::absolute(file).parent_path());
  }
  return {folders.begin(), folders.end()};
}

/// "30000-32767"
Status read_node_ports(const std::string& range, controlplane::ApiSettings& settings) {
  const auto parts = split(range, '-');
  const auto number = [](std::string_view text, uint16_t& port) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
    return error == std::errc() && end == text.data() + text.size() && port > 0;
  };
  const bool good = parts.size() == 2 && number(parts[0], settings.first_node_port) &&
                    number(parts[1], settings.last_node_port) && settings.first_node_port <= settings.last_node_port;
  if (good) return {};
  return Status::bad_request(fmt::format("flag --service-node-port-range: \"{}\" is not FIRST-LAST", range));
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
  if (settings.tls.certificate_file.empty() != settings.tls.key_file.empty()) {
    return Status::bad_request("flags --tls-cert-file and --tls-private-key-file go together");
  }
  if (settings.tls.certificate_file.empty()) {
    TRY(linux::make_dirs(given.cert_dir, 0755));
    TRY(process::ensure_self_signed(given.cert_dir, "apiserver", settings.advertise_address, clock, settings.tls));
  }
  if (given.service_account_signing_key_file.empty()) {
    return Status::bad_request("flag --service-account-signing-key-file is needed: the key that signs pods' tokens");
  }
  TRY_ASSIGN(settings.credentials, read_credentials(given));
  if (given.issuers.empty()) return Status::bad_request("flag --service-account-issuer: a URL");
  settings.tokens.issuer = given.issuers.front();
  settings.tokens.accepted_issuers = {given.issuers.begin() + 1, given.issuers.end()};
  TRY_ASSIGN(settings.level, api::Level::parse(given.emulated_version, given.feature_gates));
  api::Level::log_fixed_gates(given.feature_gates);
  TRY(settings.level.apply_runtime_config(given.runtime_config));
  settings.verify_kubelets = !given.kubelet_ca_file.empty();
  if (!settings.verify_kubelets) {
    log::warning("The certificates of kubelets are not verified; set --kubelet-certificate-authority to verify them");
  }
  return read_node_ports(given.node_ports, settings);
}

}  // namespace

int kube_apiserver(const std::vector<std::string>& words) {
  ServerFlags given;
  FlagSet flags = server_flags(given);
  if (const auto code = process::parse(flags, words, given.common, "kube-apiserver")) return *code;
  const std::shared_ptr<Clock> clock = real_clock();
  std::unique_ptr<controlplane::ServedApi> served;
  std::unique_ptr<pki::CertificateKeeper> keeper;
  const Status status = process::run_until_signal([&](const std::stop_token&) -> Status {
    TRY(complete(given, *clock));
    if (given.etcd.servers.empty()) return Status::bad_request("flag --etcd-servers is needed: URLs of etcd's members");
    TRY_ASSIGN(given.settings.event_store, controlplane::open_event_store(given.etcd_overrides, given.etcd, clock));
    TRY_ASSIGN(given.settings.store, controlplane::open_etcd(given.etcd, clock));
    given.settings.store_traits = {.etcd_prefix = given.etcd.prefix,
                                   .may_compact = given.etcd.compaction_interval > Duration::zero()};
    given.settings.sole_writer = false;
    given.settings.compaction_interval = Duration::zero();  // the etcd backend sees to it
    const uint16_t port = given.settings.port;
    TRY_ASSIGN(served, controlplane::ServedApi::start(given.settings, clock));
    TRY_ASSIGN(keeper, pki::CertificateKeeper::start(credential_folders(given), [&]() -> Status {
                 TRY_ASSIGN(controlplane::ApiCredentials credentials, read_credentials(given));
                 return served->replace_credentials(std::move(credentials));
               }));
    log::info("Serving the API", {{"port", port}});
    return {};
  });
  keeper.reset();
  served.reset();
  return status.ok() ? 0 : process::fail("kube-apiserver", status);
}

}  // namespace trireme::cmd
